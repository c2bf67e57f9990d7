package state

import (
	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

func keyAnnouncement() key { return newKey(tagAnnouncement) }

// announce sets or removes the text that all users read.
func (t *tx) announce(c *command.Announcement) *command.Result {
	old := new(command.Announcement)
	t.get(keyAnnouncement(), old)
	switch {
	case proto.Equal(old, c): // repeated
	case c.Text == "":
		t.delete(keyAnnouncement())
		t.audit(&AuditEntry{Action: "end announcement", Kind: "cluster"})
	case len(c.Text) > MaxClosedMessage:
		return refuse(command.Result_TOO_LARGE, "the text of the announcement has more than %d bytes", MaxClosedMessage)
	case c.UntilUs != 0 && c.UntilUs <= t.now:
		return refuse(command.Result_INVALID, "the end of the announcement, %s, has passed", minuteText(c.UntilUs))
	case c.UntilUs > maxTimeUs:
		return refuse(command.Result_INVALID, "the end of the announcement must be before the year 10000")
	default:
		t.put(keyAnnouncement(), c)
		t.audit(&AuditEntry{Action: "announce", Kind: "cluster", Details: c.Text})
	}
	return new(command.Result)
}

// Announcement returns the last announcement, which may have ended, or ErrNotFound.
func (v *View) Announcement() (*command.Announcement, error) {
	return readOne(v, keyAnnouncement(), new(command.Announcement))
}
