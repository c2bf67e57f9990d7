package state

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

// maxDowntimes is how many downtimes a site can have that have not ended.
const maxDowntimes = 20

func refuseNoSite(name string) *command.Result {
	return refuse(command.Result_NOT_FOUND, "there is no site %.64q", name)
}

// planDowntime adds a downtime or changes one, and removes those that have ended.
func (t *tx) planDowntime(c *command.PlanDowntime) *command.Result {
	s, d := t.site(c.Site), c.Downtime
	switch {
	case s == nil:
		return refuseNoSite(c.Site)
	case s.RemovedUs > 0:
		return refuseRemoved("site", s.Name)
	case d.GetStartUs() <= 0 || d.EndUs <= d.StartUs || d.EndUs > maxTimeUs:
		return refuse(command.Result_INVALID, "a downtime needs a start, and an end after it")
	case d.EndUs <= t.now:
		return refuse(command.Result_INVALID, "the end of the downtime, %s, has passed", minuteText(d.EndUs))
	case d.Reason == "":
		return refuse(command.Result_INVALID, "a downtime needs a reason, which is shown to users")
	case len(d.Reason) > MaxClosedMessage:
		return refuse(command.Result_TOO_LARGE, "the reason has more than %d bytes", MaxClosedMessage)
	}

	kept := []*command.Downtime{d}
	for _, other := range s.DowntimesFrom(t.now) {
		switch {
		case proto.Equal(other, d):
			return new(command.Result) // repeated
		case other.StartUs == d.StartUs:
		case other.StartUs < d.EndUs && d.StartUs < other.EndUs:
			return refuse(command.Result_INVALID, "it overlaps the %s; cancel that downtime first, or give "+
				"exactly its start time to replace it",
				DowntimeText(other))
		default:
			kept = append(kept, other)
		}
	}
	if len(kept) > maxDowntimes {
		return refuse(command.Result_TOO_LARGE, "a site can have at most %d planned downtimes", maxDowntimes)
	}
	slices.SortFunc(kept, func(a, b *command.Downtime) int { return cmp.Compare(a.StartUs, b.StartUs) })
	s.Downtimes = kept
	t.saveSite(s)
	t.audit(&AuditEntry{Action: "plan downtime", Kind: "site", Name: s.Name, Details: DowntimeText(d)})
	return new(command.Result)
}

// cancelDowntime removes a downtime. If there is none with that start, the command was repeated.
func (t *tx) cancelDowntime(c *command.CancelDowntime) *command.Result {
	s := t.site(c.Site)
	if s == nil {
		return refuseNoSite(c.Site)
	}
	if i := slices.IndexFunc(s.Downtimes, func(d *command.Downtime) bool { return d.StartUs == c.StartUs }); i >= 0 {
		t.audit(&AuditEntry{Action: "cancel downtime", Kind: "site", Name: s.Name, Details: DowntimeText(s.Downtimes[i])})
		s.Downtimes = slices.Delete(s.Downtimes, i, i+1)
		t.saveSite(s)
	}
	return new(command.Result)
}

// DowntimesFrom returns the downtimes of a site that have not ended at a time, the next one first.
func (s *Site) DowntimesFrom(us int64) []*command.Downtime {
	all := s.Downtimes
	for len(all) > 0 && all[0].EndUs <= us {
		all = all[1:]
	}
	return all
}

// DowntimeAt returns the downtime in which a site is at a time, or nil.
func (s *Site) DowntimeAt(us int64) *command.Downtime {
	if all := s.DowntimesFrom(us); len(all) > 0 && all[0].StartUs <= us {
		return all[0]
	}
	return nil
}

// DowntimeText describes a downtime for users. It begins with "planned downtime".
func DowntimeText(d *command.Downtime) string {
	return "planned downtime from " + minuteText(d.StartUs) + " to " + minuteText(d.EndUs) + " (" + d.Reason + ")"
}

func minuteText(us int64) string { return time.UnixMicro(us).UTC().Format("2006-01-02 15:04 UTC") }
