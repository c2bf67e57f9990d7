package policy

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"consort/shared/atomicfile"
	"consort/shared/config"
	"consort/shared/ids"
)

// PinsFile is the usual name of the file of Pins.
const PinsFile = "pins.toml"

// Pins are the digests of the first request for each version of a definition, by name and version. They prevent a
// rule that allows a version from allowing other files under the same version later.
type Pins map[string]map[string]string

const pinsHead = `# The first digest that this site accepted for each version of a definition, by rules without
# a digest. The agent adds lines. To accept another digest for a version, remove its line. The next one is then added.

[pin]
`

// LoadPins reads the pins at path. If there is no file, there are no pins.
func LoadPins(path string) (Pins, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Pins{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the pinned digests: %w", err)
	}
	var file struct {
		Pin Pins `toml:"pin"`
	}
	if err := config.Decode(path, text, &file); err != nil {
		return nil, err
	}
	return file.Pin, file.Pin.check(path)
}

func (p Pins) check(path string) error {
	for _, name := range slices.Sorted(maps.Keys(p)) {
		for version, digest := range p[name] {
			if !ids.ValidVersion(version) || !ids.ValidSHA256(digest) {
				return &config.Error{File: path, Key: fmt.Sprintf("pin.%s.%q", name, version),
					Problem: `write a pin as a version and its digest: "1.2.0" = "<64 lower-case hexadecimal digits>"`}
			}
		}
	}
	return nil
}

// AddPin adds a line to the file at path. It does not change other lines.
func AddPin(path, definition, version, digest string) error {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read the pinned digests: %w", err)
	}
	if len(text) == 0 {
		text = []byte(pinsHead)
	}
	if !strings.HasSuffix(string(text), "\n") {
		text = append(text, '\n')
	}
	text = fmt.Appendf(text, "%s.%q = %q\n", definition, version, digest)
	if err := atomicfile.Write(path, text, 0o600); err != nil {
		return fmt.Errorf("pin the digest of %s %s: %w", definition, version, err)
	}
	return nil
}
