package textfile

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf16"
)

func asUTF16(order binary.AppendByteOrder, text string) (data []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return data
}

func TestEveryWayOfSavingReadsAlike(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	alphabet := []rune("ab -=\tü\u010a\u0a0d\u0d0a世😀\n\n") // some hold the bytes of CR and LF in UTF-16
	for range 500 {
		want := "k"
		for range random.IntN(20) {
			want += string(alphabet[random.IntN(len(alphabet))])
		}
		wantLine, _, _ := strings.Cut(want, "\n")
		for _, end := range []string{"\n", "\r\n", "\r"} {
			for _, mark := range []string{"", "\ufeff", "\ufeff\ufeff"} {
				text := mark + strings.ReplaceAll(want, "\n", end)
				saved := [][]byte{[]byte(text)}
				if mark != "" {
					saved = append(saved, asUTF16(binary.LittleEndian, text), asUTF16(binary.BigEndian, text))
				}
				for _, data := range saved {
					if got, err := Decode(data); string(got) != want || err != nil {
						t.Fatalf("Decode(%q) = %q, want %q", data, got, want)
					}
					if got, err := FirstLine(bytes.NewReader(data)); got != wantLine || err != nil {
						t.Fatalf("FirstLine(%q) = %q, %v, want %q", data, got, err, wantLine)
					}
				}
			}
		}
	}
}

func TestDecode(t *testing.T) {
	for data, want := range map[string]string{
		"":                           "",
		"\ufeffone\r\n\ufefftwo\r\n": "one\ntwo\n",
		"\xe4 is Latin-1":            "\xe4 is Latin-1",
	} {
		if got, err := Decode([]byte(data)); string(got) != want || err != nil {
			t.Errorf("Decode(%q) = %q, want %q", data, got, want)
		}
	}
}

func TestUTF16WithoutAMarkIsRefused(t *testing.T) {
	for _, order := range []binary.AppendByteOrder{binary.LittleEndian, binary.BigEndian} {
		data := asUTF16(order, "secret\n")
		if got, err := Decode(data); err != ErrNUL {
			t.Errorf("Decode(%q) = %q, %v", data, got, err)
		}
		if got, err := FirstLine(bytes.NewReader(data)); err != ErrNUL {
			t.Errorf("FirstLine(%q) = %q, %v", data, got, err)
		}
	}
}

func TestFirstLineOfAnOpenPipe(t *testing.T) {
	r, w := io.Pipe()
	defer w.Close()
	go io.WriteString(w, "x\n") // shorter than a byte order mark
	if got, err := FirstLine(r); got != "x" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}
