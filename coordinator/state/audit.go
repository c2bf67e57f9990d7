package state

import (
	"fmt"

	"github.com/dgraph-io/badger/v4"
)

// AuditQuery selects entries of the audit log.
type AuditQuery struct {
	User    string // by this user, or what concerns it; empty: all
	Logins  bool   // only logins of User
	SinceUs int64  // the earliest time in microseconds
	Cursor  string // AuditPage.Next of the previous page
	Limit   int
}

// AuditPage is a part of the audit log, the newest entry first.
type AuditPage struct {
	Entries []*AuditEntry
	Next    string // cursor of the next page, empty at the end
}

// Audit returns entries of the audit log. It fails with ErrCursor if the cursor is malformed.
func (v *View) Audit(q AuditQuery) (*AuditPage, error) {
	start, err := auditStart(q)
	if err != nil {
		return nil, err
	}
	prefix, page := prefixAudit(q), new(AuditPage)
	err = v.forEach(prefix, start, func(item *badger.Item) (bool, error) {
		place := item.Key()[len(prefix):]
		if int64(^keyU64(place)) < q.SinceUs {
			return false, nil
		}
		if len(page.Entries) >= q.Limit {
			page.Next = auditCursor(page.Entries)
			return false, nil
		}
		e, err := readOne(v, newKey(tagAudit).bytes(place), new(AuditEntry))
		page.Entries = append(page.Entries, e)
		return true, err
	})
	return page, err
}

const auditCursorFormat = "a.%d.%d" // time and number of the last entry

func auditCursor(entries []*AuditEntry) string {
	if len(entries) == 0 {
		return ""
	}
	last := entries[len(entries)-1]
	return fmt.Sprintf(auditCursorFormat, last.TimeUs, last.Number)
}

// auditStart returns the first key of a page, nil for the first page.
func auditStart(q AuditQuery) (key, error) {
	if q.Cursor == "" {
		return nil, nil
	}
	last := new(AuditEntry)
	_, err := fmt.Sscanf(q.Cursor, auditCursorFormat, &last.TimeUs, &last.Number)
	if err != nil || auditCursor([]*AuditEntry{last}) != q.Cursor {
		return nil, fmt.Errorf("%w: %.40q", ErrCursor, q.Cursor)
	}
	return append(keyAudit(q, last), 0), nil
}
