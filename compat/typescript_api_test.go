package compat

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
)

// inputTypes are those that applications supply, so they may only get wider. All others may only get narrower.
var inputTypes = regexp.MustCompile(`Options$|^(Properties|Listener|Handler|Code|Value|MessageType|ModuleSource|` +
	`Attribute|Condition|Decide|Decision|Policy|Rules?|Store|Token|StreamSource|PropertyValue)$`)

// unions have fewer common keys when they get wider.
var unions = []string{"Value", "ModuleSource", "Token", "StreamSource", "PropertyValue"}

// typeArguments are for the types whose parameters have no default.
var typeArguments = map[string]string{
	"UseRoomOptions": "<{ n: 1 }>",
	"UseRoomResult":  "<{ n: 1 }>",
	"Address":        `<"a">`,
	"MessageAt":      `<{ endpoints: { a: { message: 1; reply: 2 } } }, "a">`,
	"ValidSchema":    "<{ queues: { a: 1 } }>",
}

const typeChecks = `declare function assignable<From extends To, To>(): void;
// TypeScript compares the parameters of methods in both directions, so they get a check of their own.
type Arguments<T, Keys> = { [K in Keys & keyof T]: T[K] extends (...args: infer A) => unknown ? A : 0 };
assignable<Old0.Warning["code"], New0.Warning["code"]>();
`

var (
	exportList  = regexp.MustCompile(`(?m)^export (type )?\{(.*)\}`)
	declaration = regexp.MustCompile(`(?m)^export (interface|type|declare class|declare function) (\w+)`)
)

// exportsOf lists what an index.d.ts exports. A class is both a value and a type.
func exportsOf(index string) (values, types []string) {
	add := func(name string, typeOnly bool) {
		if !typeOnly {
			values = append(values, name)
		}
		if name[0] < 'a' {
			types = append(types, name)
		}
	}
	for _, m := range exportList.FindAllStringSubmatch(index, -1) {
		for item := range strings.FieldsFuncSeq(m[2], func(r rune) bool { return r == ',' }) {
			name, typeOnly := strings.CutPrefix(strings.TrimSpace(item), "type ")
			add(name, typeOnly || m[1] != "")
		}
	}
	for _, m := range declaration.FindAllStringSubmatch(index, -1) {
		add(m[2], !strings.HasPrefix(m[1], "declare"))
	}
	return values, types
}

// entryChecks compares one entry point of the package, imported as Old and New.
func entryChecks(index string) (checks string) {
	values, types := exportsOf(index)
	for _, name := range values {
		checks += fmt.Sprintf("assignable<typeof New.%s, typeof Old.%[1]s>();\n", name)
	}
	for _, name := range types {
		rule := "assignable<New.T, Old.T>();\n" +
			"assignable<Arguments<Old.T, keyof Old.T>, Arguments<New.T, keyof Old.T>>();\n"
		if inputTypes.MatchString(name) {
			rule = "assignable<Old.T, New.T>();\n"
		}
		if !slices.Contains(unions, name) {
			rule += "assignable<keyof Old.T, keyof New.T>();\n"
		}
		checks += strings.ReplaceAll(rule, ".T", "."+name+typeArguments[name])
	}
	return checks
}

// entryPoints returns the declaration file of each entry point, relative to dist/types. The main one comes first.
func entryPoints(t *testing.T, build testbed.Build) (files []string) {
	entry := regexp.MustCompile(`"types": "./dist/types/(.*index.d.ts)"`)
	for _, m := range entry.FindAllStringSubmatch(read(t, build.Path("web/package.json")), -1) {
		files = append(files, m[1])
	}
	return slices.Compact(files)
}

// TestTypeScriptAPI has tsc compare every type that the release exports with its current declaration.
func TestTypeScriptAPI(t *testing.T) {
	release, current := startWithRelease(t)
	dir := t.TempDir()
	// Private members make classes nominal. New events, codes, attributes and reasons are allowed.
	// No schema of the release has the section replies, without which an answer is unknown.
	copyDeclarations(t, current, dir, strings.NewReplacer("#private;", "", "ReplyIn<App, Name>>;", "unknown>;"))
	now := filepath.ToSlash(filepath.Join(dir, current.Name))
	typeOf := func(name string) string { return fmt.Sprintf("import(%q).%s", now+"/index.ts", name) }
	edits := []string{"#private;", "",
		` | "publish-address"`, "", // its cause is gone, and the changelog has the upgrade step
		"request?<Answer", "request<Answer", "reply?(value", "reply(value", // the changelog has the step for doubles
		`type Code = `, `type Code = ` + typeOf("Code | "),
		`type Attribute = `, `type Attribute = ` + typeOf("Attribute | "),
		`type LeaveReason = `, `type LeaveReason = ` + typeOf("LeaveReason | "),
		`readonly code: "`, `readonly code: ` + typeOf(`Warning["code"] | "`),
		// Adapters get their runtimes and rooms from the current package.
		`"../runtime.ts"`, `"` + now + `/runtime.ts"`, `"../../runtime.ts"`, `"` + now + `/runtime.ts"`,
		`"../../index.ts"`, `"` + now + `/index.ts"`}
	copyDeclarations(t, release, dir, strings.NewReplacer(edits...))
	// tsc takes two copies of a conditional type for unrelated. TestProgramsWithSchema checks these types instead.
	schema := fmt.Sprintf("export * from %q;", now+"/api/schema.ts")
	check(t, os.WriteFile(filepath.Join(dir, release.Name, "api/schema.d.ts"), []byte(schema), 0o600))
	check(t, os.Symlink(current.Path("web/node_modules"), filepath.Join(dir, "node_modules")))

	checks := typeChecks
	for i, file := range entryPoints(t, release) {
		entry := fmt.Sprintf("import type * as Old from './%s/%s';\nimport type * as New from './current/%[2]s';\n",
			release.Name, strings.TrimSuffix(file, ".d.ts")+".ts") + entryChecks(read(t, release.Path("web/dist/types/"+file)))
		checks += regexp.MustCompile(`\b(Old|New)\b`).ReplaceAllString(entry, fmt.Sprint("${1}", i))
	}
	check(t, os.WriteFile(filepath.Join(dir, "check.ts"), []byte(checks), 0o600))
	run(t, dir, current.Path("web/node_modules/.bin/tsc"), "--noEmit", "--strict", "--target", "esnext",
		"--module", "preserve", "--allowImportingTsExtensions", "--skipLibCheck", "check.ts",
		current.Path("web/src/cloudflare/modules.d.ts"))

	run(t, dir, "node", "--input-type=module", "--eval", fmt.Sprintf(`
		const [old, now] = [await import(%q), await import(%q)];
		for (const name in old) if (typeof now[name] !== typeof old[name]) throw new Error(name + " is not exported");`,
		release.Path("web/dist/hyroute.js"), current.Path("web/dist/hyroute.js")))
}

// TestProgramWithoutSchema compiles one program with the release and with this checkout.
func TestProgramWithoutSchema(t *testing.T) { compileWithBoth(t, "untyped.ts") }

// TestDoubles fails if a type gains a required member, and also if its double is given that member.
func TestDoubles(t *testing.T) { compileWithBoth(t, "doubles.ts") }

func compileWithBoth(t *testing.T, program string) {
	release, current := startWithRelease(t)
	for _, build := range []testbed.Build{release, current} {
		dir := t.TempDir()
		check(t, os.CopyFS(dir, os.DirFS(current.Path("web/test/types/testdata"))))
		check(t, os.Mkdir(filepath.Join(dir, "node_modules"), 0o700))
		check(t, os.Symlink(build.Path("web"), filepath.Join(dir, "node_modules/hyroute")))
		run(t, dir, current.Path("web/node_modules/.bin/tsc"), "--noEmit", "--strict", "--target", "esnext",
			"--module", "preserve", "--skipLibCheck", program)
	}
}

// TestProgramsWithSchema compiles the release's own type tests with this checkout.
func TestProgramsWithSchema(t *testing.T) {
	release, current := startWithRelease(t)
	run(t, current.Root, "node", "compat/schema.mjs", release.Root, t.TempDir())
}

func copyDeclarations(t *testing.T, build testbed.Build, dir string, edit *strings.Replacer) {
	dir = filepath.Join(dir, build.Name)
	check(t, os.CopyFS(dir, os.DirFS(build.Path("web/dist/types"))))
	check(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		return os.WriteFile(path, []byte(edit.Replace(read(t, path))), 0o600)
	}))
}
