package staging

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOpenData(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	check(t, err)
	at := func(name string) string { return filepath.Join(dir, name) }
	check(t, errors.Join(os.MkdirAll(at("data/sub"), 0o700), os.Mkdir(at("data2"), 0o700),
		writeFile(at("data/file"), ""), writeFile(at("data2/key"), ""), unix.Mkfifo(at("data/pipe"), 0o600)))
	for link, target := range map[string]string{
		"mount": "data", "data/sub/relative": "../file", "data/absolute": at("mount/file"),
		"data/out": "../data2/key", "data/outside": at("data2"), "data/loop": "loop",
	} {
		check(t, os.Symlink(target, at(link)))
	}

	root, err := OpenDataFolder(at("mount"), []string{at("data2")})
	check(t, err)
	defer root.Close()
	for _, name := range []string{"file", "sub/relative", "absolute"} {
		f, err := OpenData(root, name)
		check(t, err)
		if f.Close(); f.Name() != at("data/file") {
			t.Errorf("%s is %s", name, f.Name())
		}
	}
	for _, name := range []string{"none", "out", "outside/key", "../data2/key", "loop", "pipe", "sub"} {
		if _, err := OpenData(root, name); !errors.Is(err, ErrNoData) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, private := range []string{dir, at("data"), at("mount/sub")} {
		if _, err := OpenDataFolder(at("mount"), []string{private}); err == nil {
			t.Errorf("the folder may overlap %s", private)
		}
	}
}
