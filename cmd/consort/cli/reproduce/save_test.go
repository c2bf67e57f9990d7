package reproduce

import "testing"

func TestVisibleName(t *testing.T) {
	for place, want := range map[string]string{
		"a.zarr/.zarray":         "a.zarr/.zarray",
		".git/.zarray":           "~.git/.zarray",
		"a/.bashrc":              "a/~.bashrc",
		".consort-above/1/fig/a": "outside/1/fig/a",
	} {
		if got := visibleName(place); got != want {
			t.Errorf("%s is saved as %s, want %s", place, got, want)
		}
	}
}
