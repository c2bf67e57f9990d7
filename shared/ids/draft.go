package ids

import (
	"strconv"

	"consort/shared/lazyregexp"
)

// NewestDraft is written instead of a version to name the newest draft of a definition: fold@draft.
const NewestDraft = "draft"

var draftPattern = lazyregexp.New(`^(.*)-draft([1-9][0-9]{0,8})$`)

// DraftVersion returns the version under which a draft is stored, such as "1.2.0-draft3". version is the one in its
// definition.toml. The drafts of a definition are numbered from 1.
func DraftVersion(version string, number int) string {
	return version + "-draft" + strconv.Itoa(number)
}

// SplitDraft returns the arguments of DraftVersion. If s is not the version of a draft, it returns s and 0.
func SplitDraft(s string) (version string, number int) {
	if !IsDraft(s) {
		return s, 0
	}
	m := draftPattern.FindStringSubmatch(s)
	number, _ = strconv.Atoi(m[2])
	return m[1], number
}

// IsDraft reports whether s is the version of a draft.
func IsDraft(s string) bool { return draftPattern.MatchString(s) }

// ValidStoredVersion reports whether s is a valid version of a published definition or of a draft.
func ValidStoredVersion(s string) bool {
	version, _ := SplitDraft(s)
	return ValidVersion(version)
}
