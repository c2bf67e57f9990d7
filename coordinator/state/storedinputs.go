package state

import (
	"cmp"
	"errors"
	"slices"

	"consort/shared/filelist"
)

// StoredInputs returns the files that the coordinators have as inputs of an owner. OwnsFile is true for each of them,
// but is several times slower for the files of a large project, because it cannot read the keys in their order.
func (v *View) StoredInputs(owner string, files []filelist.Entry) (map[filelist.Entry]bool, error) {
	files = slices.Clone(files)
	slices.SortFunc(files, func(a, b filelist.Entry) int { return cmp.Compare(a.SHA256, b.SHA256) })
	owned := make(map[filelist.Entry]bool, len(files))

	err := v.InOrder(func(v *View) error {
		stored := files[:0]
		for _, f := range files {
			record, err := v.Content(f.SHA256)
			if err != nil && !errors.Is(err, ErrNotFound) {
				return err
			}
			if err == nil && record.Size == f.Size && !record.AtSite {
				stored = append(stored, f)
			}
		}

		slices.SortStableFunc(stored, func(a, b filelist.Entry) int { return cmp.Compare(b.Size, a.Size) })
		for _, f := range stored {
			_, err := readOne(v, keyOwnedInput(owner, f.Size, f.SHA256), new(OwnedInput))
			if err != nil && !errors.Is(err, ErrNotFound) {
				return err
			}
			owned[f] = err == nil
		}
		return nil
	})
	return owned, err
}
