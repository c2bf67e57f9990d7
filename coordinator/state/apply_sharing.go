package state

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
)

const (
	maxReaders = 100 // users and groups of one job
	maxLinks   = 20  // of one job, with ended ones
)

// maxLinkLife is the longest time that a link can be valid, in microseconds: a year, and a day because the clocks of the
// nodes differ.
const maxLinkLife = 367 * 24 * 3600 * 1e6

// Reader is a user or a group with whom a job is shared.
type Reader struct {
	Name    string
	IsGroup bool
}

// Kind returns "user" or "group".
func (r Reader) Kind() string {
	if r.IsGroup {
		return "group"
	}
	return "user"
}

// Readers returns the users and groups that can read a job.
func (s *Sharing) Readers() []Reader {
	var readers []Reader
	for _, name := range s.GetUsers() {
		readers = append(readers, Reader{Name: name})
	}
	for _, name := range s.GetGroups() {
		readers = append(readers, Reader{Name: name, IsGroup: true})
	}
	return readers
}

// describe says who can read a job now, for the audit log.
func (s *Sharing) describe() string {
	links := 0
	for _, l := range s.GetLinks() {
		if l.RevokedUs == 0 {
			links++
		}
	}
	return fmt.Sprintf("users %v, groups %v, %d links", s.GetUsers(), s.GetGroups(), links)
}

// FindLink returns the link whose secret has a SHA-256, in hexadecimal digits; nil if there is none.
func (s *Sharing) FindLink(sum string) *Link {
	for _, l := range s.GetLinks() {
		if hexSHA(l.Sha256) == sum {
			return l
		}
	}
	return nil
}

// ValidAt reports whether a link can be used.
func (l *Link) ValidAt(us int64) bool { return l.RevokedUs == 0 && us < l.ExpiresUs }

// shareJob changes the readers of a job. Package jobs checks that the new ones exist.
func (t *tx) shareJob(c *command.ShareJob) *command.Result {
	if j := t.job(c.Id); j.GetSweep() != "" && !j.SharedAlone && len(c.AddUsers)+len(c.AddGroups) > 0 {
		after := proto.CloneOf(j)
		after.SharedAlone = true
		t.saveJob(j, after)
	}
	return t.changeSharing(c.Id, func(s *Sharing) *command.Result { return s.change(c) })
}

// change adds and removes readers.
func (s *Sharing) change(c *command.ShareJob) *command.Result {
	for _, name := range c.AddUsers {
		if !ValidUser(name) {
			return refuse(command.Result_INVALID, "%.150q cannot be the name of a user: it %s", name, UserNameRule)
		}
	}
	for _, name := range c.AddGroups {
		if name == GroupAnonymous {
			return refuse(command.Result_INVALID, "a job cannot be shared with the group %s; create a link "+
				"instead, which anybody can open", GroupAnonymous)
		}
		if !ids.ValidName(name) {
			return refuse(command.Result_INVALID, "%.64q cannot be the name of a group", name)
		}
	}
	s.Users = changedNames(s.Users, c.AddUsers, c.RemoveUsers)
	s.Groups = changedNames(s.Groups, c.AddGroups, c.RemoveGroups)
	if len(s.Users)+len(s.Groups) > maxReaders {
		return refuse(command.Result_TOO_LARGE, "a job can be shared with at most %d users and groups", maxReaders)
	}
	return nil
}

// unshareWith ends the sharing of some jobs with a group, and reports whether none is left. Otherwise a new group with
// the name of a deleted one could read them.
func (t *tx) unshareWith(r Reader) bool {
	const jobsAtOnce = 50
	keys := t.storedKeys(prefixShared(r), jobsAtOnce)
	keys = append(keys, t.storedKeys(partOfList(prefixShared(r), true), jobsAtOnce)...)
	keys = keys[:min(len(keys), jobsAtOnce)]
	for _, k := range keys {
		result := t.shareJob(&command.ShareJob{Id: string(k[len(k)-ids.JobLen:]), RemoveGroups: []string{r.Name}})
		if result.Code != command.Result_OK {
			t.err = fmt.Errorf("end the sharing of %q with the group %s: %s", k, r.Name, result.Message)
		}
	}
	return len(keys) < jobsAtOnce
}

func changedNames(names, add, remove []string) []string {
	names = uniqueNames(append(slices.Clone(names), add...))
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(remove, name) })
}

// changeSharing changes who can read a job. If nothing changes, the job keeps its version.
func (t *tx) changeSharing(id string, change func(*Sharing) *command.Result) *command.Result {
	j := t.job(id)
	if j == nil || j.Deleted {
		return refuseNoJob(id)
	}
	before, after := j, proto.CloneOf(j)
	if after.Sharing == nil {
		after.Sharing = new(Sharing)
	}
	if refusal := change(after.Sharing); refusal != nil {
		return refusal
	}
	if proto.Size(after.Sharing) == 0 {
		after.Sharing = nil
	}
	if !proto.Equal(before.Sharing, after.Sharing) {
		t.saveJob(before, after)
	}
	return jobResult(after)
}

func (t *tx) addLink(c *command.AddLink) *command.Result {
	switch {
	case !validTokenID(c.Id) || len(c.Sha256) != sha256.Size:
		return refuse(command.Result_INVALID, "the id or the hash of the link is malformed")
	case c.ExpiresUs <= t.now || c.ExpiresUs > t.now+maxLinkLife:
		return refuse(command.Result_INVALID, "a link must expire in the future, at most a year from now")
	}
	return t.changeSharing(c.Job, func(s *Sharing) *command.Result {
		if s.link(c.Id) != nil {
			return nil
		}
		if len(s.Links) >= maxLinks { // make room
			ended := slices.IndexFunc(s.Links, func(l *Link) bool { return !l.ValidAt(t.now) })
			if ended < 0 {
				return refuse(command.Result_TOO_LARGE, "the job has %d links, which is the limit; revoke some", maxLinks)
			}
			s.Links = slices.Delete(s.Links, ended, ended+1)
		}
		s.Links = append(s.Links, &Link{
			Id: c.Id, Sha256: c.Sha256, CreatedUs: t.now, ExpiresUs: c.ExpiresUs, Transfers: c.Transfers,
		})
		return nil
	})
}

func (t *tx) revokeLink(c *command.RevokeLink) *command.Result {
	return t.changeSharing(c.Job, func(s *Sharing) *command.Result {
		link := s.link(c.Id)
		if link == nil {
			return refuse(command.Result_NOT_FOUND, "the job has no link %.20q", c.Id)
		}
		if link.RevokedUs == 0 {
			link.RevokedUs = t.now
		}
		return nil
	})
}

// link returns the link with an id, nil if there is none.
func (s *Sharing) link(id string) *Link {
	for _, l := range s.Links {
		if l.Id == id {
			return l
		}
	}
	return nil
}
