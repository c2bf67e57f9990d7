package solve

import (
	"context"

	"consort/shared/packages/wanted"
)

// UV returns the path of the uv that chooses wheels, for a user who has none. It is installed at its first use.
func UV(ctx context.Context, note func(text string)) (string, error) {
	p := &Project{Note: note, list: new(wanted.List), paths: map[string]string{}}
	if err := p.chooseCache(); err != nil {
		return "", err
	}

	return p.findUV(ctx)
}
