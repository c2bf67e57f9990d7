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
