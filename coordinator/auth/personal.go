package auth

import "consort/shared/ids"

// SeesSite reports whether p, who may read the sites, may know of this one.
func (g *Guard) SeesSite(p Principal, site string) bool {
	return !ids.IsSiteOfOther(site, p.Owner()) || g.Allow(p, ListAllJobs, Cluster) == nil
}

// OwnerReads is SiteReads for the personal sites of an owner.
func (g *Guard) OwnerReads(owner string) func(name, version string) bool {
	return func(name, version string) bool { return g.MayReadVersion(OwnerOf(owner), name, version) }
}

// IsDisabled reports whether a user cannot log in any more.
func (g *Guard) IsDisabled(user string) bool { return g.accounts.User(user).GetDisabled() }
