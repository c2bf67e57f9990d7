package command

import (
	"slices"
	"time"
)

// FirstStayUpload is the least value of Stay.Upload. No attempt has such an epoch.
const FirstStayUpload = 1 << 40

// FirstSnapshotUpload is the least number under which a site sends a file of a running job. No Stay has such a number,
// so these uploads cannot be sealed.
const FirstSnapshotUpload = 1 << 50

// IsUnsent reports whether a result has stayed at its site, and the coordinators do not have it.
func (s *Stay) IsUnsent() bool { return s != nil && !s.Sent }

// IsGone reports whether there is no copy of the result.
func (s *Stay) IsGone() bool { return s.IsUnsent() && (s.Lost || s.Removed) }

// Text says for users where an unsent result is. It continues a sentence that begins with its name.
func (s *Stay) Text() string {
	until := time.UnixMicro(s.UntilUs).UTC().Format("2006-01-02 15:04 UTC")
	switch {
	case s.Site == "":
		return "is lost: its job was deleted"
	case s.Lost:
		return "is lost: the site " + s.Site + " had the only copy, and does not have it any more"
	case s.Removed:
		return "has expired: the site " + s.Site + " had the only copy, and has deleted it"
	case s.Wanted:
		return "is on its way from the site " + s.Site
	}
	return "has one copy, at the site " + s.Site + ", until " + until
}

// HasStayedFile reports whether the file with the input's SHA-256 was only at a site. The list of a folder never is.
func (in *Input) HasStayedFile() bool { return in.GetStayed() && in.GetFolder() == nil }

// withoutStayed returns the files that the coordinators must have.
func withoutStayed(files []*File) []*File {
	return slices.DeleteFunc(slices.Clone(files), (*File).GetStayed)
}
