package state

import (
	"strings"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// Ref returns name@version.
func (d *Definition) Ref() string { return d.Name + "@" + d.Version }

// Size returns the bytes of all files together.
func (d *Definition) Size() (size int64) {
	for _, f := range d.Files {
		size += f.Size
	}
	return size
}

// IsDraft reports whether the version is only for the authors of the definition.
func (d *Definition) IsDraft() bool { return ids.IsDraft(d.Version) }

// IsWithdrawn reports whether the version accepts no new jobs.
func (d *Definition) IsWithdrawn() bool { return d.Status == command.SetDefinitionStatus_WITHDRAWN }

// IsWaiting reports whether the version is published only when a site has allowed it. Until then it is for its authors.
func (d *Definition) IsWaiting() bool { return len(d.WaitsFor) > 0 }

// StatusWord returns draft, waiting, published, deprecated or withdrawn.
func (d *Definition) StatusWord() string {
	switch {
	case d.Status != command.SetDefinitionStatus_ACTIVE:
		return strings.ToLower(d.Status.String())
	case d.IsDraft():
		return "draft"
	case d.IsWaiting():
		return "waiting"
	}
	return "published"
}

// Notice says to users that the version is deprecated or withdrawn, and why. It is empty for other versions.
func (d *Definition) Notice() string {
	if d.Status == command.SetDefinitionStatus_ACTIVE {
		return ""
	}
	return withMessage(d.Name+" "+d.Version+" is "+d.StatusWord(), d.StatusReason)
}

// currentOf returns which of two versions a name without a version means: the newer one, unless its status is worse.
// A draft counts only if there is nothing else.
func currentOf(older, newer *Definition) *Definition {
	if newer.IsWaiting() || !older.IsWaiting() && older.IsDraft() == newer.IsDraft() && newer.Status > older.Status {
		return older
	}
	return newer
}
