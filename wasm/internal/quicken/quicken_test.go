package quicken_test

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/wasm/internal/gorelease/releasetest"
	"github.com/hyroute/hyroute/wasm/internal/module"
	"github.com/hyroute/hyroute/wasm/internal/quicken"
)

func TestWhatItComputesStaysTheSame(t *testing.T) {
	tier.Integration(t)
	releasetest.SkipUnlessOptimized(t)
	linked, err := module.Link("./testdata/everything")
	if err != nil {
		t.Fatal(err)
	}
	quick, err := quicken.Code(linked)
	if err != nil {
		t.Fatal(err)
	}
	want, got := run(t, linked), run(t, quick)
	t.Logf("%d bytes, then %d\n%s", len(linked), len(quick), got)
	if got != want {
		t.Errorf("want\n%s", want)
	}
	if !strings.Contains(got, "overlapping") {
		t.Error("the program did not come to its end")
	}
}

// run gives what a program writes, and how it ends.
func run(t *testing.T, wasm []byte) string {
	t.Helper()
	ctx := context.Background()
	runtime := wazero.NewRuntime(ctx)
	defer runtime.Close(ctx)
	wasi_snapshot_preview1.MustInstantiate(ctx, runtime)
	var out bytes.Buffer
	config := wazero.NewModuleConfig().WithStdout(&out).WithStderr(&out).WithArgs("everything").WithSysNanotime().WithSysNanosleep()
	if _, err := runtime.InstantiateWithConfig(ctx, wasm, config); err != nil {
		out.WriteString(err.Error())
	}
	return out.String()
}

// A Go whose code is another one is told of here, and not by a page that is slower than it was.
func TestTheModuleIsQuickened(t *testing.T) {
	tier.Integration(t)
	releasetest.SkipUnlessOptimized(t)
	if _, worse, err := module.Build(); err != nil || worse != nil {
		t.Errorf("the module is built, but: %v, %v", worse, err)
	}
}

func TestWhatIsNotKnownIsRefused(t *testing.T) {
	const (
		head  = "\x00asm\x01\x00\x00\x00"
		types = "\x01\x06\x01\x60\x01\x7f\x01\x7f"
		one   = "\x03\x02\x01\x00"
		made  = "\x00\x10\x09producersgo1.26"
	)
	tests := []struct{ name, module, want string }{
		{"nothing", "", "quicken: not a module"},
		{"text", "hello, world", "quicken: not a module"},
		{"a section that is cut off", head + "\x0a\x05\x00", "quicken: not a module"},
		{"another compiler", head, "quicken: the module does not say which Go version built it"},
		{
			"a later Go", head + "\x00\x10\x09producersgo1.28",
			"quicken: the module was built by go1.28, and only go1.26 and go1.27 modules can be optimized",
		},
		{"fewer bodies than the section announces", head + types + one + "\x0a\x01\x01" + made, "quicken: not a module"},
		{"an instruction of vectors", head + types + one + "\x0a\x06\x01\x04\x00\xfd\x0c\x0b" + made, "quicken: function 0: an instruction that Go's compiler does not use"},
		{"an instruction that is cut off", head + types + one + "\x0a\x04\x01\x02\x00\x41" + made, "quicken: function 0: it is cut off"},
	}
	for _, test := range tests {
		if out, err := quicken.Code([]byte(test.module)); out != nil || err == nil || err.Error() != test.want {
			t.Errorf("%s: got %v, want %s", test.name, err, test.want)
		}
	}
}

// What is quickened comes from a linker, but what is wrong in it must be told and not be a panic; and what was made can be read again.
func FuzzCode(f *testing.F) {
	const head = "\x00asm\x01\x00\x00\x00\x01\x06\x01\x60\x01\x7f\x01\x7f\x03\x02\x01\x00"
	const made = "\x00\x10\x09producersgo1.26"
	for _, body := range []string{
		"\x01\x03\x7f\x41\x00\x0b",
		"\x01\x03\x7f\x02\x40\x03\x40\x02\x40\x02\x40\x02\x40\x20\x00\x0e\x02\x00\x01\x02\x0b\x41\x00\x10\x05\x0d\x03\x0b\x20\x03\x04\x40\x41\x01\x21\x00\x0c\x02\x0b\x0b\x41\x00\x0f\x0b\x00\x0b\x41\x01\x0b",
		"\x01\x03\x7f\x20\x02\x20\x03\x41\x14\xfc\x0a\x00\x00\x0b",
	} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if len(body) > 100 {
			return
		}
		code := append([]byte{0x0a, byte(len(body) + 2), 1, byte(len(body))}, body...)
		once, err := quicken.Code([]byte(head + string(code) + made))
		if err != nil {
			return
		}
		if _, err := quicken.Code(once); err != nil && strings.Contains(err.Error(), "not a module") {
			t.Errorf("what it gave is no module: %x", once)
		}
	})
}
