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

func TestHaveCollision(t *testing.T) {
	for other, want := range map[string]bool{"./out/a": true, "out/A": true, "./out": true, "out/a/b": true, "./out/b": false} {
		if got := haveCollision([]lastFile{{place: "./out/a"}, {place: other, step: 1}}); got != want {
			t.Errorf("out/a and %s of another step: got %v, want %v", other, got, want)
		}
	}
}
