package uploads_test

import (
	"testing"
	"unicode/utf8"

	"consort/coordinator/uploads"
)

func FuzzMetadata(f *testing.F) {
	for _, header := range []string{"", "filename YS5maXRz,is_confidential", "name YQ, type", "sha256 !", "filename /w=="} {
		f.Add(header)
	}
	f.Fuzz(func(t *testing.T, header string) {
		m, err := uploads.ParseMetadata(header)
		if err == nil && (!utf8.ValidString(m.FileName) || m.SHA256 != "" && len(m.SHA256) != 64) {
			t.Errorf("%q is accepted as %+v; want a name in UTF-8, and a whole SHA-256 or none", header, m)
		}
	})
}
