package definition

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"consort/shared/config"
)

const docsPage = "../../docs/reference/definition-toml.md"

// block returns the first code block in a language.
func block(t *testing.T, text, language string) string {
	t.Helper()
	_, rest, ok := strings.Cut(text, "```"+language+"\n")
	body, _, closed := strings.Cut(rest, "```")
	if !ok || !closed {
		t.Fatalf("no %s block in %s", language, docsPage)
	}
	return body
}

func TestDocumentedExample(t *testing.T) {
	text, err := os.ReadFile(docsPage)
	if err != nil {
		t.Fatal(err)
	}
	_, err = FromFiles(map[string][]byte{
		MainFile:   []byte(block(t, string(text), "toml")),
		"count.sh": []byte(block(t, string(text), "sh")),
	})
	if err != nil {
		t.Error(err)
	}
}

func TestContentTypeOfInput(t *testing.T) {
	parse := func(value string) (*Definition, error) {
		return Parse(MainFile, []byte("input = [{ name = 'image', content_type = "+value+" }]\n"+with("")))
	}
	for value, level := range map[string]int{`"image/fits"`: LevelNextRelease, `["image/fits"]`: LevelFloor} {
		d, err := parse(value)
		if err != nil {
			t.Fatal(err)
		}
		if got := d.Inputs[0].ContentType; !slices.Equal(got, []string{"image/fits"}) || d.Level() != level {
			t.Errorf("%s gives %q at level %d, want image/fits at level %d", value, got, d.Level(), level)
		}
	}
	for _, value := range []string{`1`, `["image/fits", 1]`, `{ a = "b" }`, `"fits"`, `""`} {
		if _, err := parse(value); err == nil || !strings.Contains(err.Error(), ":1: input[0].content_type") {
			t.Errorf("%s: got %v, want an error with the line and the key", value, err)
		}
	}
}

// TestEveryKeyIsDocumented also checks that the authors' page lacks the tables that only Consort writes.
func TestEveryKeyIsDocumented(t *testing.T) {
	const scriptsPage = "../../docs/reference/script-definitions.md"
	describes := func(page, key string) bool {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(string(text), "`"+key+"`") || strings.Contains(string(text), "["+key+"]")
	}

	var walk func(typ reflect.Type, page string)
	walk = func(typ reflect.Type, page string) {
		for typ.Kind() == reflect.Slice || typ.Kind() == reflect.Pointer {
			typ = typ.Elem()
		}
		if typ.Kind() != reflect.Struct || typ == reflect.TypeFor[config.Duration]() {
			return
		}
		for _, f := range reflect.VisibleFields(typ) {
			home := page
			isTable := f.Type == reflect.TypeFor[*Script]() || f.Type == reflect.TypeFor[*Reproduction]()
			if isTable || typ == reflect.TypeFor[Checkpoint]() && f.Name == "Parts" {
				home = scriptsPage
			}
			key, _, _ := strings.Cut(f.Tag.Get("toml"), ",")
			if key != "" && key != "-" && !describes(home, key) {
				t.Errorf("%s does not describe the key %s of %s", home, key, typ)
			}
			walk(f.Type, home)
		}
	}
	walk(reflect.TypeFor[document](), docsPage)

	for _, key := range []string{"reproduction", "in_place", "parts"} {
		if describes(docsPage, key) {
			t.Errorf("%s describes the key %s, which belongs in %s", docsPage, key, scriptsPage)
		}
	}
}
