package httpapi

import "github.com/hyroute/hyroute/node/internal/clientid"

type listedObject struct {
	Name      string `json:"name"`
	User      string `json:"user,omitzero"`
	Connected bool   `json:"connected"`
}

var objectListing = listing[listedObject]{field: "objects"}

func (s *Service) listObjects(c *call) *response {
	if refusal := admitListing(c); refusal != nil {
		return refusal
	}
	visible, refusal := s.visibleUsers(c)
	if refusal != nil {
		return refusal
	}
	search := searchOf(c)
	page, _ := objectListing.read(s, c, c.query.Get("after"), func(add func(string, listedObject)) (summary, error) {
		connected := map[string]bool{}
		for _, client := range s.options.Auth.Presence().Clients() {
			connected[client.Remote] = true
		}
		for _, o := range s.options.Objects.Listeners() {
			if visible(o.User) && search.finds(o.Name, o.User) {
				add(o.Name, listedObject{o.Name, o.User, connected[clientid.WorkerRemote(o.Name)]})
			}
		}
		return nil, nil
	})
	return jsonResponse(objectListing.body(page))
}

// removeObject does not let on that an object exists, or whose it is, unless the caller may list it.
func (s *Service) removeObject(c *call) *response {
	if refusal := admitListing(c); refusal != nil {
		return refusal
	}
	visible, refusal := s.visibleUsers(c)
	if refusal != nil {
		return refusal
	}
	o, found := s.options.Objects.Find(c.name)
	if !found || !visible(o.User) {
		return failure(404, "not-found", "not-found", "%.200q is not a listening object that you may manage", c.name)
	}
	if err := s.options.Objects.Remove(s.ctx, c.name); err != nil {
		return problem{Code: "no-message-node", Reason: "unavailable", Text: err.Error(), Maybe: true}.response(503)
	}
	return jsonResponse(map[string]string{"removed": c.name})
}
