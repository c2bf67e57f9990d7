package command

import "consort/shared/siteapi"

// CodedNotes returns the notes with their codes. The facts may be nil.
func (f *Facts) CodedNotes() siteapi.Notes { return siteapi.JoinNotes(f.GetNotes(), f.GetNoteCodes()) }
