package cli

import (
	"context"
	"os"
	"strings"

	"consort/shared/definition"
	"consort/shared/userapi"
)

// An identifier such as M31 looks like the name of a file, and there can even be a file or folder with that name.

// findCode returns the definition of a job, or nil if it is not known. It may have to ask the server.
type findCode func() *definition.Definition

func knownCode(d *definition.Definition) findCode {
	return func() *definition.Definition { return d }
}

func codeAtServer(ctx context.Context, c *userapi.Client, name string) findCode {
	return func() *definition.Definition {
		published, err := c.Definition(ctx, name)
		if err != nil {
			return nil
		}
		d, _ := decodeContent(published)
		return d
	}
}

// takesOnlyIdentifiers reports whether an input takes identifiers and no uploads, so that a name cannot mean a file.
func (find findCode) takesOnlyIdentifiers(input string) bool {
	d := find()
	if d == nil {
		return false
	}
	in := d.Input(input)
	return in != nil && in.Takes(definition.FromID) && !in.Takes(definition.FromUpload)
}

// isIdentifier reports whether the cell of a table is an identifier. If the input takes uploads too, the cell names the
// file at path, if there is one.
func isIdentifier(in *definition.Input, cell, path string) bool {
	if !in.Takes(definition.FromID) || strings.HasPrefix(cell, "@") {
		return false
	}
	_, err := os.Stat(path)
	return err != nil || !in.Takes(definition.FromUpload)
}
