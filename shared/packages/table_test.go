package packages

import "testing"

// TestFingerprint: locks store it, and the cache finds locks and wheels by it. It depends on how this version of Go
// writes JSON. The expected values are the start of the SHA-256 of the texts in the comments.
func TestFingerprint(t *testing.T) {
	for _, c := range []struct {
		name string
		data any
		want string
	}{
		{"text", "numpy>=2,<3 & é", "bea1996fc78fa1d5987b59ed181b88c1"},                       // "numpy\u003e=2,\u003c3 \u0026 é"
		{"path that is not UTF-8", "/caf\xe9", "8e11812af6e9e4d63b179685997db5e3"},            // "/caf", the three bytes of U+FFFD, and the quote
		{"list", []any{"a", []string(nil), 3, 0.5, true}, "25365c2b29b644b85bd578b128240b1b"}, // ["a",null,3,0.5,true]
		{"map", map[string]string{"b": "1", "a": "2"}, "f7a837dc9b605d08d450f14bb4927ae8"},    // {"a":"2","b":"1"}
	} {
		if got := Fingerprint(c.data); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}

	table := Table{Conda: []string{"scipy", "python=3.13"}, Pip: []string{"emcee"}, From: "r.txt", Platforms: []string{X86}}
	if got, want := table.Fingerprint(), "50057316d3164f280afa4f7f7b4546c3"; got != want {
		t.Errorf("table: got %s, want %s", got, want)
	}
}
