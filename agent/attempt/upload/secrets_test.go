package upload

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/shared/siteapi"
)

func TestMatchAcrossWrites(t *testing.T) {
	secrets := []secret{{"SHORT", []byte("abcabd")}, {"LONG", []byte("0123456789\nxyz")}}
	for text, want := range map[string]string{
		"abcabd": "SHORT", "..abcabcabd..": "SHORT", strings.Repeat("0123", 9) + "456789\nxyz": "LONG",
		"abcab d 0123456789\nxy": "", "abc" + strings.Repeat(".", 14) + "abd": "",
	} {
		for size := 1; size <= len(text); size++ {
			m := matcher{secrets: secrets}
			for piece := range slices.Chunk([]byte(text), size) {
				if _, err := m.Write(piece); err != nil {
					break
				}
				if len(m.window) > len(secrets[1].value) {
					t.Fatalf("%d bytes are kept, want at most the length of the longest value", len(m.window))
				}
			}
			if m.found != want {
				t.Errorf("%q in pieces of %d bytes: found %q, want %q", text, size, m.found, want)
			}
		}
	}
}

// TestSearchOfLostOutput: a job counts as searched only if the agent has read the content that it has uploaded.
func TestSearchOfLostOutput(t *testing.T) {
	for path, want := range map[string][]string{"same": {"PW"}, "changed": nil, "deleted": nil} {
		s := &search{Uploader: &Uploader{Job: jobtest.New(t)}}
		s.add("PW", []string{"éééééé"})
		s.add("PIN", []string{"ééééé"})
		work := s.Dir.Meta()
		for name, text := range map[string]string{"same": "uploaded", "changed": "other", "leak": "a éééééé"} {
			if err := os.WriteFile(filepath.Join(work, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}

		output := func(path, text string) job.Output {
			hash := fmt.Sprintf("%x", sha256.Sum256([]byte(text)))
			return job.Output{ManifestFile: siteapi.ManifestFile{Path: path, SHA256: hash}}
		}
		files, marked := s.markSecrets(t.Context(), work, []job.Output{output(path, "uploaded"), output("leak", "a éééééé")})
		if files[0].Secret != "" || files[1].Secret != "PW" || marked != 1 {
			t.Errorf("%s: got %d marks in %+v, want only PW for the second file", path, marked, files)
		}

		report, err := s.SearchSecrets(t.Context(), work, Manifest{Parts: 1, search: s}, nil)
		if err != nil || !slices.Equal(report.Searched, want) {
			t.Errorf("%s: got the report %+v, %v; want the searched secrets %q", path, report, err, want)
		}
	}
}

func TestSecretInJSON(t *testing.T) {
	s := new(search)
	s.add("PW", []string{`pé"s\s/&😀`})
	for _, text := range []string{
		`{"u": "p\u00e9\"s\\s/&\ud83d\ude00"}`, `{"u":"pé\"s\\s/&😀"}`, `{"u":"pé\"s\\s/\u0026😀"}`, `{"u":"pé\"s\\s\/&😀"}`,
		`{"config": "{\"u\": \"p\\u00e9\\\"s\\\\s/&\\ud83d\\ude00\"}"}`,
	} {
		m := matcher{secrets: s.secrets}
		if _, _ = m.Write([]byte(text)); m.found != "PW" {
			t.Errorf("found %q in %s, want PW", m.found, text)
		}
	}
}
