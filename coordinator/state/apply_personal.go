package state

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// Limits of the personal sites of one user.
const (
	usualPersonalSites = 3  // in a new federation
	maxPersonalSites   = 50 // with the revoked ones, whose keys the provenance needs
)

// PersonalGroup is the group of the use at personal sites. No real group has this name, so no budget pays for it.
const PersonalGroup = "(personal sites)"

// PersonalSitesOff says why there can be no personal site.
const PersonalSitesOff = "personal sites are off; an operator turns them on with: consort site personal --limit 3"

// PersonalSites returns how many sites each user may have.
func (v *View) PersonalSites() int32 { return v.meta.PersonalSites }

func (t *tx) limitPersonalSites(c *command.LimitPersonalSites) *command.Result {
	if c.Limit < 0 || c.Limit > maxPersonalSites {
		return refuse(command.Result_INVALID, "the limit must be 0 to %d", maxPersonalSites)
	}
	if c.Limit != t.batch.meta.PersonalSites {
		t.clusterMeta = proto.CloneOf(t.batch.meta)
		t.clusterMeta.PersonalSites = c.Limit
		t.audit(&AuditEntry{Action: "limit personal sites", Kind: "cluster", Details: fmt.Sprint(c.Limit, " for each user")})
		t.events = append(t.events, Event{Kind: AccountEvent})
	}
	return new(command.Result)
}

// IsDisconnected reports whether a personal site was given up by its owner, or was removed.
func (s *Site) IsDisconnected() bool {
	return s.RemovedUs > 0 || s.Owner != "" && s.RevokedUs > 0 && !s.Barred && len(s.TokenSha256) == 0
}

// giveSite makes a site that is being invited one of its owner's. A site that an operator has revoked keeps its place,
// or its owner would only choose another name.
func (t *tx) giveSite(s *Site) *command.Result {
	u, limit, others := new(User), t.batch.meta.PersonalSites, int32(0)
	if !t.get(keyUser(s.Owner), u) || u.Disabled {
		return refuse(command.Result_NOT_FOUND, "there is no user %.150q", s.Owner)
	}
	for _, name := range u.Sites {
		if name != s.Name && !t.site(name).IsDisconnected() {
			others++
		}
	}
	switch {
	case limit == 0:
		return refuse(command.Result_REFUSED, PersonalSitesOff)
	case s.Barred:
		return refuse(command.Result_REFUSED, "an operator has revoked the site %s", s.Name)
	case others >= limit:
		return refuse(command.Result_OVER_LIMIT,
			"you have %d personal sites, and the limit is %d; remove one with: consort site disconnect NAME", others, limit)
	case slices.Contains(u.Sites, s.Name):
		return nil
	case len(u.Sites) >= maxPersonalSites:
		return refuse(command.Result_OVER_LIMIT, "you have used %d names for sites, which is the limit; give this "+
			"site one of your earlier names", len(u.Sites))
	}
	u.Sites = append(u.Sites, s.Name)
	t.storeAccount(keyUser(u.Name), u)
	return nil
}

// HasSites reports whether an owner has or had a personal site.
func (a *Accounts) HasSites(owner string) bool { return len(a.User(owner).GetSites()) > 0 }

// countReplacedPart counts the files that a personal site takes out of its manifest, because they stay with the job.
func (t *tx) countReplacedPart(a *Attempt, c *command.StageManifest) {
	old := new(ManifestPart)
	if !ids.IsPersonal(a.Site) || !t.get(keyPart(c.Job, c.Epoch, c.Part), old) {
		return
	}
	for _, f := range old.Files {
		if !slices.ContainsFunc(c.Files, func(now *command.File) bool { return now.Sha256 == f.Sha256 }) {
			a.ExtraBytes += f.Size
		}
	}
	t.put(keyAttempt(c.Job, c.Epoch), a)
}

// checkOwnResults refuses results of a personal site beyond its owner's limit. Each node counts only what it receives.
func (t *tx) checkOwnResults(j *Job, a *Attempt, m *command.Manifest) *command.Result {
	if !ids.IsPersonal(a.Site) {
		return nil
	}
	if a.Parts > m.GetParts() {
		return refuseJob(j, command.Result_INCOMPLETE, "the manifest has got further parts")
	}
	u, added := t.usage(j.Owner), outputBytes(m.GetOutputs())+a.ExtraBytes
	if _, limit := t.limitsOf(j.Owner); limit > 0 && added > 0 && u.Bytes+added > limit {
		return refuseJob(j, command.Result_OVER_LIMIT, "%s", u.OverLimitText(u.Bytes+added, limit))
	}
	return nil
}

// countReturned counts the record of a lease that a personal site gives back, which it could repeat without end. It says
// why the job must fail instead, or "".
func (t *tx) countReturned(j *Job, a *Attempt, isMove bool) string {
	const mostAttempts, mostExcused = 1000, 100
	if !ids.IsPersonal(a.Site) || a.Cancelling || isFinal(j) {
		return ""
	}
	a.ExtraBytes += int64(proto.Size(a))
	u := t.usage(j.Owner)
	isExcused := isMove && a.Epoch <= mostExcused // the coordinators have asked for it
	if _, limit := t.limitsOf(j.Owner); !isExcused && limit > 0 && u.Bytes+a.ExtraBytes > limit {
		return u.OverLimitText(u.Bytes+a.ExtraBytes, limit)
	} else if a.Epoch > mostAttempts {
		return "its site has given it back too often"
	}
	return ""
}
