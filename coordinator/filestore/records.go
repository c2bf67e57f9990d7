package filestore

import (
	"context"
	"errors"

	"consort/coordinator/content"
	"consort/coordinator/state"
)

// PageSize is how many files are handled together.
const PageSize = 500

// Records says which files the state needs. Where the files are is not in the state.
type Records struct {
	State *state.Store
	// CatchUp returns when the state has all acknowledged changes.
	CatchUp func(context.Context) error
}

// Used returns a file if a job or a definition refers to it, unless only a site has it.
func (r Records) Used(sum string) (file content.File, used bool) {
	record, _ := r.read(sum) // nil after an error
	return content.File{SHA256: sum, Size: record.GetSize()}, record.GetRefs() > 0 && !record.GetAtSite()
}

// Unknown reports whether the state certainly has no record of a file.
func (r Records) Unknown(sum string) bool {
	_, err := r.read(sum)
	return errors.Is(err, state.ErrNotFound)
}

func (r Records) read(sum string) (record *state.Content, err error) {
	err = r.State.View(func(v *state.View) (err error) {
		record, err = v.Content(sum)
		return err
	})
	return record, err
}

// Everywhere reports whether a file belongs on the disk of every node. Those of definitions do: without them, a job
// cannot even be read or aborted.
func (r Records) Everywhere(sum string) (found bool) {
	err := r.State.View(func(v *state.View) (err error) {
		found, err = v.IsDefinitionFile(sum)
		return err
	})
	return found || err != nil
}

// EachPage calls fn with all used files, in the order of their SHA-256, until it fails.
func (r Records) EachPage(ctx context.Context, fn func([]content.File) error) error {
	for after := ""; ctx.Err() == nil; {
		var page []content.File
		err := r.State.View(func(v *state.View) error {
			return v.EachUsedFile(after, func(sum string, size int64) bool {
				page, after = append(page, content.File{SHA256: sum, Size: size}), sum
				return len(page) < PageSize
			})
		})
		if err != nil || len(page) == 0 {
			return err
		}
		if err := fn(page); err != nil {
			return err
		}
	}
	return ctx.Err()
}
