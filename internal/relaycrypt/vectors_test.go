package relaycrypt

import (
	"bytes"
	"crypto/ecdh"
	"crypto/hpke"
	"encoding/hex"
	"encoding/json"
	"flag"
	"os"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/runtime/frame"
)

var update = flag.Bool("update", false, "write testdata/vectors.json with a new encapsulation")

const vectorsFile = "testdata/vectors.json"

type hexBytes []byte

func (h hexBytes) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, h), nil }

func (h *hexBytes) UnmarshalText(text []byte) (err error) {
	*h, err = hex.AppendDecode(nil, text)
	return err
}

// vectors are shared with the TypeScript host.
type vectors struct {
	Sender       vectorRuntime `json:"sender"`
	Recipient    vectorRuntime `json:"recipient"`
	Info         hexBytes      `json:"info"`
	Key          hexBytes      `json:"key"`
	Introduction hexBytes      `json:"introduction"`
	Frames       []vectorFrame `json:"frames"` // in the order of sending
	// Rejected are frames that a recipient without keys must not accept from the sender.
	Rejected map[string]hexBytes `json:"rejected"`
}

type vectorRuntime struct {
	URL           string   `json:"url"`
	Seed          hexBytes `json:"seed"`
	PrekeyPrivate hexBytes `json:"prekeyPrivate"`
	Prekey        hexBytes `json:"prekey"`
	SignedPrekey  string   `json:"signedPrekey"`
}

type vectorFrame struct {
	Head       hexBytes `json:"head"`
	Payload    hexBytes `json:"payload"`
	Confirmed  uint32   `json:"confirmed"`
	Counter    uint32   `json:"counter"`
	Introduced bool     `json:"introduced"`
	Encrypted  hexBytes `json:"encrypted"`
}

// fixedPair returns two runtimes with the same prekeys each time.
func fixedPair(t testing.TB) (a, b *runtime, described [2]vectorRuntime) {
	n := newNetwork(t, require, require)
	for i, r := range n.runtimes {
		secret := bytes.Repeat([]byte{0x48 + 8*byte(i)}, keySize)
		private, err := hpke.DHKEM(ecdh.X25519()).NewPrivateKey(secret)
		if err != nil {
			t.Fatal(err)
		}
		g := newGeneration(r.keys.owner, private, n.now)
		r.keys.current, r.published = g, g.signed
		described[i] = vectorRuntime{r.url.String(), r.key.Seed(), secret, g.public[:], g.signed}
	}
	return n.runtimes[0], n.runtimes[1], described
}

func exportedKey(t testing.TB, a, b *runtime, i introduction) []byte {
	g := b.keys.current
	info := info(a.url, b.url, g.public)
	context, err := hpke.NewRecipient(i.encapsulation(), g.private, hpke.HKDFSHA256(), hpke.ExportOnly(), info)
	if err != nil {
		t.Fatal(err)
	}
	key, _ := context.Export("frame key", 16)
	return key
}

func (v vectorFrame) seal(key *receiveKey, i introduction) []byte {
	k := sendKey{aead: key.aead, id: i.keyID(), counter: v.Counter - 1}
	if v.Introduced {
		k.introduction = i
	}
	return k.seal(slices.Concat(v.Head, v.Payload), v.Confirmed)
}

func writeVectors(t testing.TB) {
	a, b, described := fixedPair(t)
	k, _ := newSendKey(a.keys.owner, a.keys.current.public, b.url, b.keys.current.public)
	ack, _ := (&frame.Header{Tag: 7, Done: 1, Seen: 2}).Append(nil)
	def := frame.Chunk{Flags: frame.Def, From: a.url.String(), To: b.url.String()} // makes the length take two bytes
	long, _ := (&frame.Header{Tag: 7, First: 1, Chunks: []frame.Chunk{def}}).Append(nil)
	v := vectors{
		Sender: described[0], Recipient: described[1], Info: info(a.url, b.url, b.keys.current.public),
		Key: exportedKey(t, a, b, k.introduction), Introduction: hexBytes(k.introduction),
		Frames: []vectorFrame{
			{Head: testHead(1), Payload: []byte("hello"), Counter: 1, Introduced: true},
			{Head: long, Confirmed: 0xfedcba98, Counter: 2, Introduced: true},
			{Head: ack, Confirmed: 0xfedcba98, Counter: 3},
			{Head: testHead(2), Payload: bytes.Repeat([]byte("0123456789"), 5), Confirmed: 1, Counter: maxCounter},
		},
	}
	for i, f := range v.Frames {
		v.Frames[i].Encrypted = f.seal(&receiveKey{aead: k.aead}, k.introduction)
	}
	first := v.Frames[0].Encrypted
	v.Rejected = map[string]hexBytes{"no introduction": v.Frames[2].Encrypted, "truncated": first[:len(first)-1]}
	for part, fromEnd := range map[string]int{
		"counter": 1, "form": 4, "confirmed": 5, "key id": 9, "signature": 13, "prekey": 77, "public key": 109,
		"encapsulation": 141, "prekey prefix": 173, "tag": 177, "ciphertext": 193, "header": 198,
	} {
		f := slices.Clone(first)
		f[len(f)-fromEnd] ^= 2
		v.Rejected["altered "+part] = f
	}
	text, _ := json.MarshalIndent(v, "", "  ")
	if err := os.WriteFile(vectorsFile, append(text, '\n'), 0o666); err != nil {
		t.Fatal(err)
	}
}

func readVectors(t testing.TB) (v vectors) {
	text, err := os.ReadFile(vectorsFile)
	if err == nil {
		err = json.Unmarshal(text, &v)
	}
	if err != nil || len(v.Frames) == 0 {
		t.Fatal("no vectors:", err)
	}
	return v
}

func TestVectors(t *testing.T) {
	if *update {
		writeVectors(t)
	}
	v := readVectors(t)
	a, b, _ := fixedPair(t)
	i := introduction(v.Introduction)
	if a.published != v.Sender.SignedPrekey || b.published != v.Recipient.SignedPrekey ||
		!bytes.Equal(info(a.url, b.url, b.keys.current.public), v.Info) ||
		!bytes.Equal(exportedKey(t, a, b, i), v.Key) {
		t.Error("a signed prekey, the info or the key differs")
	}
	for why, f := range v.Rejected {
		if opened, _ := b.Receive(a.url, f); opened != nil {
			t.Errorf("%s: accepted", why)
		}
	}
	for _, f := range v.Frames {
		if opened, _ := b.Receive(a.url, f.Encrypted); !bytes.Equal(opened, slices.Concat(f.Head, f.Payload)) {
			t.Fatalf("frame %d opens as %x", f.Counter, opened)
		}
		if sealed := f.seal(b.keys.current.keys[keyName{a.url, i.keyID()}], i); !bytes.Equal(sealed, f.Encrypted) {
			t.Errorf("frame %d is sealed as %x", f.Counter, sealed)
		}
		if _, payload, err := frame.ReadRelayed(f.Encrypted); err != nil || payload != len(f.Payload) {
			t.Errorf("frame %d: a node sees %d bytes of payload: %v", f.Counter, payload, err)
		}
	}
}

// FuzzReceive checks that only the sender's frames open, and that the node's view of any frame is within it.
func FuzzReceive(f *testing.F) {
	v := readVectors(f)
	for _, sample := range v.Frames {
		f.Add([]byte(sample.Encrypted), true)
		f.Add([]byte(sample.Encrypted), false)
	}
	a, b, _ := fixedPair(f)
	i, keys := introduction(v.Introduction), b.keys.current.keys
	b.Receive(a.url, v.Frames[0].Encrypted)
	key := *keys[keyName{a.url, i.keyID()}]
	f.Fuzz(func(t *testing.T, data []byte, hasKey bool) {
		if clear(keys); hasKey {
			keys[keyName{a.url, i.keyID()}] = &receiveKey{aead: key.aead}
		}
		opened, _ := b.Receive(a.url, data)
		genuine := slices.ContainsFunc(v.Frames, func(f vectorFrame) bool {
			return bytes.Equal(opened, slices.Concat(f.Head, f.Payload))
		})
		if opened != nil && !genuine {
			t.Errorf("accepted %x", opened)
		}
		if _, payload, err := frame.ReadRelayed(data); err == nil && (payload < 0 || payload >= len(data)) {
			t.Errorf("%d bytes of payload", payload)
		}
	})
}

// FuzzLearn checks that only the peer's own prekey is taken.
func FuzzLearn(f *testing.F) {
	a, b, _ := fixedPair(f)
	f.Add(a.published)
	f.Add(b.published)
	f.Fuzz(func(t *testing.T, text string) {
		clear(a.peers.byURL)
		a.Learn(b.url, text)
		if p := a.use(b.url); p.status != unknown && p.prekey != b.keys.current.public {
			t.Errorf("learned %x", p.prekey)
		}
	})
}
