package ids

import "strings"

// The name of a personal site is NAME.OWNER. No other site and no tag has a dot.

// MaxPersonalName is the greatest length of the part of a personal site's name that its owner chooses.
const MaxPersonalName = 24

// PersonalSite returns the whole name of a site of an owner. A hash replaces an owner's name that would not fit.
func PersonalSite(owner, name string) string {
	if !ValidName(owner) || len(owner) >= MaxName-MaxPersonalName {
		owner = "0" + hashOfOwner(owner) // no valid name begins with a digit
	}
	return name + "." + owner
}

// IsPersonal reports whether a site belongs to a user.
func IsPersonal(site string) bool { return strings.Contains(site, ".") }

// ShortSite returns the name of a site without its owner.
func ShortSite(site string) string {
	name, _, _ := strings.Cut(site, ".")
	return name
}

// IsSiteOf reports whether a site is a personal site of an owner.
func IsSiteOf(site, owner string) bool { return site == PersonalSite(owner, ShortSite(site)) }

// IsSiteOfOther reports whether a site is the personal site of another owner.
func IsSiteOfOther(site, owner string) bool { return IsPersonal(site) && !IsSiteOf(site, owner) }

// SiteAccount returns for whom the limits of a site count. All personal sites of an owner have the same one.
func SiteAccount(site string) string { return site[max(0, strings.Index(site, ".")):] }

// ValidSite reports whether s is a valid name of a shared or a personal site.
func ValidSite(s string) bool {
	return ValidName(strings.Replace(s, ".", "-", 1)) && (!IsPersonal(s) || len(ShortSite(s)) <= MaxPersonalName)
}

// OwnNote begins the notes about what a job has used of its owner's account at a site. Such a job is never reused.
const OwnNote = "used at its site: "
