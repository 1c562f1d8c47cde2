package server

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node"
)

const (
	hash        = "$2a$10$3ImQXwzRhW3kt8Ae9haOTeWHs5jz33cdpY1hsqKc0SfnRl5Eup6Xm"
	userAnn     = "users:\n- name: ann\n  passcode: " + hash + "\n"
	underAuth   = "auth:\n  jwt: {secret: " + secret + "}\n"
	workerAtURL = "workers:\n- url: https://a.example\n"
)

// listSettings has the text up to the colon of each list of single values, and two valid items.
var listSettings = [][3]string{
	{underAuth + "  revokedUsers:", "mallory", "trudy"},
	{underAuth + "  publicNames:", "guest-*", "lobby"},
	{underAuth + "  grants:\n  - names:", "a", "b"},
	{underAuth + "  grants:\n  - names: [a]\n    when:\n      cognito:groups:", "read:jobs", "admins"},
	{underAuth + "  messaging:\n  - from:\n      role:", "agent", "admin"},
	{underAuth + "  messaging:\n  - to:\n      role:", "agent", "admin"},
	{userAnn + "  names:", "a", "b"},
	{userAnn + "  keys:", "rfvkpp36xteyyalqn6cyrytg2yq5jqmk", "afvkpp36xteyyalqn6cyrytg2yq5jqmk"},
	{workerAtURL + "  secret: " + secret + "\n  names:", "chat-*", "lobby"},
	{"addresses:", "queue:///a", "topic:///b"},
	{"node:\n  aliases:", "a.example", "b.example"},
	{"events:\n  publish:", "users", "rooms"},
	{"transports:\n  stomp:\n    anycastPrefixes:", "/q/", "jms.queue."},
	{"transports:\n  stomp:\n    multicastPrefixes:", "/t/", "jms.topic."},
	{"transports:\n  stomp:\n    tempAnycastPrefixes:", "/a/", "/b/"},
	{"transports:\n  stomp:\n    tempMulticastPrefixes:", "/a/", "/b/"},
	{"transports:\n  stomp:\n    autoCreate:", "anycast", "multicast"},
	{"transports:\n  stomp:\n    ignoreHeaders:", "a", "b"},
}

// writeList returns two items as someone might write them after a key, and whether that is a list of the two.
func writeList(t *testing.T, random *rand.Rand, a, b string) (text string, correct bool) {
	quote := pick(random, "", "", `"`, "'")
	item := "\n" + strings.Repeat(" ", pick(random, 6, 8)) + "- "
	if random.IntN(3) == 0 {
		t.Setenv("FIRST", a)
		a = quote + pick(random, a, "${FIRST}") + quote
		return pick(random,
			" ["+a+pick(random, ",", ", ", " , ", ",\n        ")+b+pick(random, "", ",", " ")+"]",
			item+a+pick(random, "", "  ", " # why")+item+b,
		), true
	}
	joined := a + pick(random, ",", ", ", ";", " ", "\n", "\t", "，") + b
	t.Setenv("BOTH", joined)
	t.Setenv("FIRST", a+pick(random, "\n", "\r", " ", ","))
	return pick(random,
		" ["+quote+"${BOTH}"+quote+"]",
		item+quote+"${BOTH}"+quote,
		" ${BOTH}",
		" [${FIRST}, "+b+"]",
		" [$FIRST, "+b+"]",
		" "+a+", "+b,
		" ["+a+" "+b+"]",
		` ["`+a+","+b+`"]`,
		" ["+a+", "+b,
		item+a+", "+b,
		item+a+","+item+b,
		item+a+strings.Replace(item, "-", "  -", 1)+b,
		item+a+strings.Replace(item, "-", " ", 1)+b,
		item+"|\n            "+a+"\n            "+b,
	), false
}

// A correct list loads like the clean one, without a message. Any other does so too, or gets an error with its place.
func TestEditedListsLoadAlikeOrAreNamed(t *testing.T) {
	tier.Integration(t)
	c := Config{ConfigFile: configFile(t, "")}
	load := func(text string) (loaded, messages string) {
		check(t, os.WriteFile(c.ConfigFile, []byte(text), 0o600))
		s, messages := loadAndCheck(c)
		if s == nil {
			return "", messages
		}
		return string(must(json.Marshal(s.Config))), messages
	}
	place := regexp.MustCompile(`node\.yaml: (line \d+: |user "ann": )`)
	for i, list := range listSettings {
		want, usual := load(fmt.Sprintf("%s [%s, %s]\n", list[0], list[1], list[2]))
		if want == "" || place.MatchString(usual) {
			t.Fatalf("%q: %s", list, usual)
		}
		for seed := range tier.EachSeed(50) {
			random := rand.New(rand.NewPCG(seed, uint64(i)))
			items, correct := writeList(t, random, list[1], list[2])
			text := strings.ReplaceAll(list[0]+items+"\n", "\n", pick(random, "\n", "\r\n"))
			got, messages := load(text)
			if !correct && got == "" && place.MatchString(messages) {
				continue
			}
			if got != want || messages != usual {
				t.Errorf("seed %d: loads differently, with the messages %q: %q", seed, messages, text)
			}
		}
	}
}

func TestMistakesStopTheNode(t *testing.T) {
	const path = "/run/secrets/hyroute/signing/secret1"
	inFile := func(yaml string) Config { return Config{ConfigFile: configFile(t, yaml)} }
	members := []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"}
	for want, c := range map[string]Config{
		"line 1: auth.jwt.secret looks like the path": inFile("auth: {jwt: {secret: " + path + "}}"),
		"line 1: auth.jwt.secret looks like a variable": inFile(
			"auth: {jwt: {secret: $THE_SECRET_THAT_SIGNS_ALL_OUR_TOKENS}}"),
		"line 1: auth.jwt.secret[1] looks like the path": inFile("auth: {jwt: {secret: [" + secret + ", " + path + "]}}"),
		"line 4: workers[0].secret looks":                inFile(workerAtURL + "  names: [a]\n  secret: " + path),
		"line 1: webhooks[0].secret looks": inFile(
			"webhooks: [{name: a, from: 'queue:///a', url: 'https://a.example', secret: " + path + "}]"),
		"line 3: users[0].passcode is a cut": inFile(
			strings.Replace(userAnn, hash, hash[:59], 1)),
		"line 1: auth.jwt.secret has a byte order mark or white space": inFile(`auth: {jwt: {secret: "` + secret + `\n"}}`),
		"line 1: auth.revokedUsers[0]: the value is one item":          inFile(`auth: {revokedUsers: ["mallory, trudy"]}`),
		"line 1: turnServers[0].secret looks": inFile(
			"turnServers: [{urls: 'turn:a.example', secret: " + path + "}]"),
		"--cluster-secret looks": {
			DataDir: t.TempDir(), Cluster: &Cluster{Members: members, Listen: members[0], Secret: path},
		},
		"--cluster-old-secret looks": {
			DataDir: t.TempDir(), Cluster: &Cluster{Members: members, Listen: members[0], Secret: secret, OldSecret: path},
		},
		"--ice: the password of server 1 looks": {
			ICEServers: []node.ICEServer{{URLs: []string{"turn:127.0.0.1:1"}, Username: "u", Credential: "$TURN"}},
		},
		"--nats: the password or token in URL 1 looks": {NATS: &NATS{URLs: []string{"u:$PASSWORD@127.0.0.1:1"}}},
		`--origins: "https://b.example/" matches no`:   {Origins: []string{"https://a.example", "https://b.example/"}},
		`--origins: " b.example" has white space`:      {Origins: []string{"a.example", " b.example"}},
	} {
		_, err := Check(orInMemory(c))
		got := fmt.Sprint(err)
		contains(t, got, want)
		if strings.Contains(got, path) {
			t.Errorf("the error shows the secret: %s", got)
		}
	}
	must(Check(orInMemory(inFile("auth: {jwt: {secret: !!str " + path + "}}"))))
}

func TestICEServersThatBrowsersRefuseStopTheNode(t *testing.T) {
	for url, refused := range map[string]bool{
		"stun://a.example:3478": true, "stun:a.example?transport=udp": true, "stun:a.example:0": true, "stun:": true,
		"stun:a.example:3478/": true, "stun:a.example stun:b.example": true, "turn:a.example": true, "a.example": true,
		"stun:a.example": false, "stuns:a.example:5349": false, "stun:[2001:db8::1]:3478": false,
	} {
		_, err := Check(Config{InMemory: true, ICEServers: []node.ICEServer{{URLs: []string{url}}}})
		if strings.Contains(fmt.Sprint(err), "browsers refuse") != refused {
			t.Errorf("%s: got %v", url, err)
		}
	}
}
