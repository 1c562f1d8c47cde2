package address

import "strings"

// Class is the kind of an address, which determines the routes that a message to it can take.
type Class uint8

// The classes, in the order in which they are tested.
const (
	None       Class = iota // the zero Address
	Backend                 // a service of the provider; always routed through the node (steps 4-5)
	Signalling              // a component that sets up direct connections; always through the node (step 25)
	Runtime                 // a runtime or a component of one
	Publish                 // <data object>/changes and the like: local subscribers and the domain's node
	Entity                  // an endpoint, data object or user; looked up in the registry (steps 8-17)
	Shared                  // a queue:// or topic:// destination, hosted by a node
)

var classNames = [...]string{"none", "backend", "signalling", "runtime", "publish", "entity", "destination"}

func (c Class) String() string { return classNames[c] }

// classOf classifies an address. host and path must be canonical; path is empty or begins with a slash.
func classOf(scheme, host, path string) Class {
	switch scheme {
	case "domain", "global", "domain-idp":
		return Backend
	case "queue", "topic":
		return Shared
	}
	if strings.HasPrefix(host, "msg-node.") || strings.HasPrefix(host, "registry.") {
		return Backend
	}
	if scheme == "runtime" {
		return classOfComponent(below(path))
	}
	if isPublishPath(scheme, below(path)) {
		return Publish
	}
	return Entity
}

// below returns the part of a path after its first segment, without the leading slash.
func below(path string) string {
	_, sub, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return sub
}

// classOfComponent classifies a runtime address by the part of its path after the runtime ID.
func classOfComponent(sub string) Class {
	name, _, _ := strings.Cut(sub, "/")
	switch name {
	case "p2p", "p2phandler", "p2prequester":
		return Signalling
	}
	if sub == "registry/changes" || sub == "status" || strings.HasSuffix(sub, "/status") {
		return Publish
	}
	return Runtime
}

// isPublishPath reports whether the sub-path of an entity is a publish address, which can have many listeners.
// Applications choose the paths under hyperty://, so there only the registry's notifications are published.
func isPublishPath(scheme, sub string) bool {
	if scheme == "hyperty" {
		return sub == "registration"
	}
	first, _, _ := strings.Cut(sub, "/")
	switch first {
	case "children":
		return true
	case "changes", "registration", "status":
		return sub == first
	}
	return false
}

// IsRegistration reports whether a is <entity>/registration, at which only the entity's registry may publish.
func (a Address) IsRegistration() bool {
	return a.Class() == Publish && a.url[a.parts.entityEnd():] == "/registration"
}
