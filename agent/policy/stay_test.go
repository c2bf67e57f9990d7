package policy

import (
	"strings"
	"testing"
)

func TestRoomForResults(t *testing.T) {
	p, err := Parse("policy.toml", []byte("format = 1\n[stay]\nmax_size = \"20 TB\"\n"))
	if err != nil {
		t.Fatal(err)
	}
	if bytes, seconds := p.Stay.Room(); bytes != 20e12 || seconds != 30*24*3600 {
		t.Errorf("room for %d bytes and %d s, want 20 TB and 30 days", bytes, seconds)
	}
	for keys, want := range map[string]string{
		`keep = "1d"`: "max_size is missing", "max_size = \"1 GB\"\nkeep = \"0s\"": "policy.toml:4",
	} {
		if _, err := Parse("policy.toml", []byte("format = 1\n[stay]\n"+keys)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", keys, err, want)
		}
	}
}
