package state

import (
	"math"
	"slices"

	"github.com/dgraph-io/badger/v4"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// What the owner of a job gets when it is done.
const (
	NotifyMail    = "mail"
	NotifyWebhook = "webhook"
)

// MaxNotices is how many notices one MarkNotified can name.
const MaxNotices = 500

const (
	maxURL      = 2 << 10 // bytes
	webhookSalt = 16      // bytes
)

// checkNotify refuses an unknown value, and notices for anonymous users.
func checkNotify(notify, owner string) *command.Result {
	switch {
	case notify == "":
		return nil
	case notify != NotifyMail && notify != NotifyWebhook:
		return refuse(command.Result_INVALID, "unknown kind of notification %.40q; supported: %s and %s", notify, NotifyMail,
			NotifyWebhook)
	case owner == "":
		return refuse(command.Result_INVALID, "notifications need an account; log in first")
	}
	return nil
}

// isDone reports whether a job has ended, or is HELD and needs its owner.
func isDone(j *Job) bool {
	return j != nil && !j.Deleted && (isFinal(j) || phase(j) == uws.Held)
}

// updateNotice puts the notice of a job into the queue when the job is done. A job has one notice, also if it is done
// more than once. But if it continues before the notice is sent, the notice is removed, and the next end gives one.
func (t *tx) updateNotice(before, after *Job) {
	isNews := isDone(after) && (before == nil || before.Phase != after.Phase)
	if isNews && after.Notify != "" && after.NoticeUs == 0 {
		after.NoticeUs = t.now
		t.putBytes(keyNotice(after.Notify, after.Owner, after.NoticeUs, after.Id), []byte(after.Owner))
		return
	}

	if before == nil || before.Notify == "" || before.NoticeUs == 0 {
		return
	}
	if isDone(after) && after.Notify == before.Notify && after.NoticeUs == before.NoticeUs {
		return
	}
	k := keyNotice(before.Notify, before.Owner, before.NoticeUs, before.Id)
	if t.has(k) {
		t.delete(k)
		after.NoticeUs = 0
	}
}

func (t *tx) markNotified(c *command.MarkNotified) *command.Result {
	if len(c.Notices) > MaxNotices || len(c.Owner) > maxText || len(c.Notify) > maxText {
		return refuse(command.Result_INVALID, "one request can list at most %d notifications, all for the same user", MaxNotices)
	}
	for _, n := range c.Notices {
		if !ids.ValidJob(n.Job) && !ids.ValidSweep(n.Job) {
			return refuse(command.Result_INVALID, "%.64q is not a job id", n.Job)
		}
		if k := keyNotice(c.Notify, c.Owner, n.SinceUs, n.Job); t.has(k) {
			t.delete(k)
		}
	}
	if u := new(User); c.MailProblem != nil && t.get(keyUser(c.Owner), u) {
		u.MailProblem = usertext.Clip(*c.MailProblem, maxText)
		return t.storeAccount(keyUser(c.Owner), u)
	}
	return new(command.Result)
}

func (t *tx) setWebhook(c *command.SetWebhook) *command.Result {
	u := new(User)
	if !ValidUser(c.User) || !t.get(keyUser(c.User), u) {
		return refuse(command.Result_NOT_FOUND, "there is no user %.150q", c.User)
	}
	if len(c.Url) > maxURL || c.Url != "" && len(c.Salt) != webhookSalt {
		return refuse(command.Result_INVALID, "a webhook needs a URL of at most %d bytes, and a random value "+
			"(salt) for its signing secret", maxURL)
	}
	u.WebhookUrl, u.WebhookSalt = c.Url, c.Salt
	return t.saveAccount(keyUser(u.Name), u)
}

// WaitingNotices are the notices of one owner that are not sent yet.
type WaitingNotices struct {
	Owner           string
	FirstUs, LastUs int64 // when the first and the last of their jobs were done
	ActiveJobs      int64 // jobs of the owner that wait or run
}

// WaitingNotices returns the owners for whom notices of a kind are in the queue.
func (v *View) WaitingNotices(notify string) ([]WaitingNotices, error) {
	var found []WaitingNotices
	prefix := prefixNotices(notify)
	for start := prefix; start != nil; {
		var next key
		err := v.forEach(prefix, start, func(item *badger.Item) (bool, error) {
			owner, err := item.ValueCopy(nil)
			if err != nil {
				return false, err
			}
			ofOwner := prefixNotices(notify).text(string(owner))
			firstUs := int64(keyU64(item.Key()[len(ofOwner):]))
			found = append(found, WaitingNotices{
				Owner: string(owner), FirstUs: firstUs, LastUs: v.lastNotice(ofOwner, firstUs),
			})
			next = ofOwner.u64(math.MaxUint64).u64(math.MaxUint64) // after all of them
			return false, nil
		})
		if err != nil {
			return nil, err
		}
		start = next
	}

	for i := range found {
		used, err := v.Usage(found[i].Owner)
		if err != nil {
			return nil, err
		}
		found[i].ActiveJobs = used.GetJobs()
	}
	return found, nil
}

// lastNotice returns the time of the last notice with a prefix, from that of the first one. It is a binary search,
// because only scans in ascending order jump over deleted keys.
func (v *View) lastNotice(prefix key, firstUs int64) int64 {
	it := v.txn.Scan(prefix)
	defer it.Close()
	found, latest := firstUs, v.LastTimeUs()
	for try := found + 1; found < latest; try = found + (latest-found+1)/2 { // mostly there is only one
		if it.Seek(slices.Clone(prefix).u64(uint64(try))); it.Valid() {
			found = int64(keyU64(it.Item().Key()[len(prefix):]))
		} else {
			latest = try - 1
		}
	}
	return found
}

// Notices returns up to limit notices of an owner that are in the queue, the oldest first.
func (v *View) Notices(notify, owner string, limit int) ([]*command.Notice, error) {
	var found []*command.Notice
	prefix := prefixNotices(notify).text(owner)
	err := v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		rest := item.Key()[len(prefix):]
		found = append(found, &command.Notice{SinceUs: int64(keyU64(rest)), Job: string(rest[8:])})
		return len(found) < limit, nil
	})
	return found, err
}
