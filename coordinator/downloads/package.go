package downloads

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// What a package has for downloads, relative to the parent of its folder bin. scripts/release writes these files.
const (
	ProgramsFolder = "lib/consort/programs" // has a folder for each platform, with the programs
	VersionFile    = "lib/consort/VERSION"  // of all programs, which cannot be asked because most do not run here
	LicencesFile   = "lib/consort/LICENCES" // of all that the programs contain
)

func (f *Finder) inPackage(path string) string {
	return filepath.Join(filepath.Dir(f.agent), "..", path)
}

// packaged returns the files that the package has of a program. Without a package, it returns none.
func (f *Finder) packaged(name string) ([]source, error) {
	text, err := os.ReadFile(f.inPackage(VersionFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if version := strings.TrimSpace(string(text)); err == nil && version != f.version {
		return nil, f.needsRestart(name, version)
	}
	platforms, listErr := os.ReadDir(f.inPackage(ProgramsFolder))
	if err := errors.Join(err, listErr); err != nil {
		return nil, none(name, "%s cannot be read; install the package again", filepath.Dir(ProgramsFolder))
	}

	var all []source
	for _, platform := range platforms {
		path := filepath.Join(f.inPackage(ProgramsFolder), platform.Name(), FileName(name, platform.Name()))
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			all = append(all, source{path, platform.Name()})
		}
	}
	return all, nil
}

func (f *Finder) needsRestart(name, installed string) error {
	return none(name, "version %.40q is installed, but %q is still running; restart the coordinator", installed, f.version)
}

// Licences returns the licences of all that the programs of the package contain. Without a package, the error is
// fs.ErrNotExist.
func (f *Finder) Licences() ([]byte, error) { return os.ReadFile(f.inPackage(LicencesFile)) }
