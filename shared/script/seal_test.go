package script

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/userkey"
)

func fileWith(path, content string) File {
	return File{Entry: filelist.Entry{Path: path, SHA256: filelist.Hash([]byte(content)), Size: int64(len(content))}}
}

var sealedFolder = Folder{
	{Entry: filelist.Entry{Path: "work/"}}, fileWith("work/plot a.sh", "true"), fileWith("work/pin.sh", "1234"), fileWith("data", "7"),
}

func sealWith(t *testing.T, keyFile string) *definition.Bundle {
	t.Helper()
	key, err := userkey.Open(keyFile)
	if err != nil {
		t.Fatal(err)
	}

	plain, err := definition.FromFiles(map[string][]byte{
		definition.FolderFile: sealedFolder.Text(),
		"source/pin.sh":       []byte("1234"),
		definition.MainFile: []byte(`format = 2
			name = "plot"
			title = "plot"
			version = "1"
			files = ["folder.list", "source/pin.sh"]
			output = [{ name = "out", file = "out", main = true }]
			run.command = ["true"]
			script = { key = "` + userkey.Placeholder + `", directory = "work" }`),
	})
	if err != nil {
		t.Fatal(err)
	}

	sealed, err := Seal(plain, key)
	if err != nil {
		t.Fatal(err)
	}
	return sealed
}

func disclosedOf(t *testing.T, b *definition.Bundle) []byte {
	t.Helper()
	text, err := Disclose(b, func(f File) bool { return f.Path != "work/pin.sh" })
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestSealHidesEntries(t *testing.T) {
	keyFile := filepath.Join(t.TempDir(), "key")
	b := sealWith(t, keyFile)
	text := disclosedOf(t, b)

	shown, indexed, err := ParseDisclosed(b.Definition.Script.Seal, text)
	if err != nil || len(shown) != 3 || !slices.Equal(indexed, []string{"data", "", "work/plot a.sh"}) {
		t.Errorf("got %v, %q, %v; want three entries, and a gap in the index", shown, indexed, err)
	}

	salt, _ := cutSalt(b.File(definition.FolderFile).Data)
	public := string(text) + string(b.File(definition.MainFile).Data)
	for _, private := range []string{"pin.sh", sealedFolder[2].SHA256, salt} {
		if strings.Contains(public, private) {
			t.Errorf("the public files must not have %q:\n%s", private, public)
		}
	}

	if sealWith(t, keyFile).Digest != b.Digest {
		t.Error("the same key must give the same digest, or sweeps would see an edit")
	}

	guess := sealWith(t, keyFile+"2")
	for _, hash := range []string{
		guess.Definition.Script.Seal.Files, guess.Definition.Script.Seal.Entries, strings.Split(string(disclosedOf(t, guess)), "\n")[2],
	} {
		if strings.Contains(public, hash) {
			t.Errorf("the hash %s confirms a guess without the owner's key", hash)
		}
	}
}

func TestSealRefusesOtherFiles(t *testing.T) {
	b := sealWith(t, filepath.Join(t.TempDir(), "key"))

	for name, edit := range map[string]func(map[string][]byte){
		"another source": func(files map[string][]byte) { files["source/pin.sh"] = []byte("4321") },
		"a further file": func(files map[string][]byte) { files["numpy.py"] = []byte("1") },
		"another list":   func(files map[string][]byte) { files[definition.FolderFile] = sealedFolder.Text() },
		"no list":        func(files map[string][]byte) { delete(files, definition.FolderFile) },
	} {
		files := b.Contents()
		edit(files)
		if _, err := definition.FromFiles(files); err == nil {
			t.Errorf("%s: want an error", name)
		}
	}

	rename := func(text []byte) []byte { return bytes.Replace(text, []byte(" data"), []byte(" date"), 1) }
	if _, err := ReadFolder(b.Definition.Script, rename(b.File(definition.FolderFile).Data)); err == nil {
		t.Error("a site must refuse a list that differs from the salted hashes")
	}

	text := disclosedOf(t, b)
	_, shorter, _ := bytes.Cut(text, []byte("\n"))
	for _, forged := range [][]byte{rename(text), shorter, nil} {
		if _, _, err := ParseDisclosed(b.Definition.Script.Seal, forged); err == nil {
			t.Errorf("want an error for:\n%s", forged)
		}
	}
}
