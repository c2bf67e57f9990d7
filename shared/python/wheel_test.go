package python

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// TestWheel checks what pip does not. TestPythonClient in cmd/consort/worldtest installs the wheel, and uses it.
func TestWheel(t *testing.T) {
	wheel, err := buildWheel()
	if err != nil {
		t.Fatal(err)
	}
	if again, err := buildWheel(); err != nil || !bytes.Equal(again.Data, wheel.Data) {
		t.Errorf("a second build: error %v, want the same bytes", err)
	}
	archive, err := zip.NewReader(bytes.NewReader(wheel.Data), int64(len(wheel.Data)))
	if err != nil {
		t.Fatal(err)
	}
	info := strings.TrimSuffix(wheel.Name, "-py3-none-any.whl") + ".dist-info/"
	metadata, _ := fs.ReadFile(archive, info+"METADATA")
	if text := string(metadata); strings.Count(text, "Requires-Dist: ") != 1 || !strings.Contains(text, "Dist: requests") {
		t.Errorf("got the metadata\n%s\nwant requests as the only dependency", text)
	}

	record, _ := fs.ReadFile(archive, info+"RECORD")
	entries, err := os.ReadDir("src/consort")
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if entry.Name() == "__pycache__" || strings.HasPrefix(entry.Name(), ".") {
			continue
		}
		path := "consort/" + entry.Name()
		data, err := fs.ReadFile(archive, path)
		sum := sha256.Sum256(data)
		line := fmt.Sprintf("%s,sha256=%s,%d\n", path, base64.RawURLEncoding.EncodeToString(sum[:]), len(data))
		if err != nil || !strings.Contains(string(record), line) {
			t.Errorf("%s: error %v, want it in the wheel, and %q in RECORD", path, err, line)
		}
	}
}

// contents has the start of the SHA-256 of RECORD for each version. A line never changes.
var contents = map[string]string{
	"1.7": "cb6fc3bace23eeb1",
	"1.8": "18c5a42bc48ed35a",
}

func wheelName(version string) string { return "consort_client-" + version + "-py3-none-any.whl" }

// contentOf identifies the files of a wheel. Its bytes also depend on how this version of Go compresses.
func contentOf(t *testing.T, wheel *Wheel, version string) string {
	t.Helper()
	archive, err := zip.NewReader(bytes.NewReader(wheel.Data), int64(len(wheel.Data)))
	if err != nil {
		t.Fatal(err)
	}
	record, err := fs.ReadFile(archive, "consort_client-"+version+".dist-info/RECORD")
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", sha256.Sum256(record))[:16]
}

// TestVersionRises: pip does not install a version that it has, so its user would keep the old files.
func TestVersionRises(t *testing.T) {
	p, err := readProject()
	if err != nil {
		t.Fatal(err)
	}
	wheel, err := Built()
	if err != nil {
		t.Fatal(err)
	}
	if got := contentOf(t, wheel, p.Version); got != contents[p.Version] {
		t.Errorf("version %s has the content %q, want %q; after a change of the package, raise the version in "+
			"pyproject.toml, and add a line to contents", p.Version, got, contents[p.Version])
	}
	for _, page := range []string{"docs/users/python.md", "docs/users/python.ipynb"} {
		if text, err := os.ReadFile(testenv.RepositoryPath(page)); !bytes.Contains(text, []byte(Path+"/"+wheel.Name)) {
			t.Errorf("%s: error %v, want the address of %s in it", page, err, wheel.Name)
		}
	}
}

// TestWheelOfReleaseIsKept: the manual of the release gives its address.
func TestWheelOfReleaseIsKept(t *testing.T) {
	const version = "1.7"
	if wheel := Released(wheelName(version)); wheel == nil || contentOf(t, wheel, version) != contents[version] {
		t.Errorf("want %s in the folder released, as it was released", wheelName(version))
	}
}
