package attempt

import (
	"context"
	"io"
	"os"

	"consort/agent/unpack"
	"consort/shared/siteapi"
)

// unpackInto unpacks an input, and adds a note on how the folder differs from the archive.
func (a *Attempt) unpackInto(ctx context.Context, dst *os.Root, in *input, src *os.File) error {
	changes, err := unpack.Into(ctx, dst, io.NewSectionReader(src, 0, in.transfer.Bytes), in.budget)
	if changes.LeftOut > 0 {
		a.Notes.AddAs(siteapi.NoteInput, "input %s: macOS metadata files (__MACOSX, .DS_Store, ._*) were not unpacked", in.Name)
	}
	if changes.Composed > 0 {
		a.Notes.AddAs(siteapi.NoteInput, "input %s: accented letters in file names were normalised (Unicode NFC)", in.Name)
	}
	if changes.Guessed != "" {
		a.Notes.AddAs(siteapi.NoteInput,
			"input %s: the zip file does not say how its file names are encoded, so they were read as code page "+
				"437, for example %.100q. If the letters are wrong, pack the files with tar, or use UTF-8 names",
			in.Name, changes.Guessed)
	}
	return err
}
