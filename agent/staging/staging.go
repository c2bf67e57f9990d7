// Package staging transfers the files of attempts. Uploader sends outputs to a coordinator over SFTP, and resumes
// after an interruption. Downloader fetches inputs by their URLs. Cache stores inputs by their SHA-256 and copies
// them to working directories. It also stores the versions of URLs, and the hashes of files in data folders.
//
// Package attempt decides what to send and when to seal and commit. It also provides the functions that call the
// coordinators over HTTPS.
package staging

import (
	"errors"
	"fmt"
)

var (
	// ErrChanged means that an output is not the same file as when the outputs were listed. Sending it again is useless.
	ErrChanged = errors.New("the file changed while it was being uploaded")
	// ErrNoLease means that the coordinator accepts no uploads from this site for this attempt, because the attempt has
	// ended or a newer one has begun. The answer to the next poll shows which.
	ErrNoLease = errors.New("the coordinator accepts no uploads for this attempt, because it has ended or a newer " +
		"attempt has begun")
	// ErrRefused means that the coordinator refused a request, for example because of a limit, a full disk or a seal.
	// The error has the coordinator's message. Reconnecting does not help, but the caller can try again later.
	ErrRefused = errors.New("refused by the coordinator")
	// ErrOverLimit is the kind of ErrRefused for outputs with too many files, folders or bytes. Trying again is useless.
	ErrOverLimit = fmt.Errorf("%w permanently", ErrRefused)
	// ErrNoRoom is the kind of ErrRefused for files that do not fit on the coordinators' disks. Those that were sent are
	// gone. Its text is for users.
	ErrNoRoom error = refusalKind("the coordinators have no room for the outputs")
	// ErrElsewhere is the kind of ErrNoRoom after which the next push tries another coordinator, which may have room.
	ErrElsewhere = fmt.Errorf("%w", ErrNoRoom)
	// ErrMoved means that the upload has reached another coordinator than before. That one needs all files.
	ErrMoved = errors.New("another coordinator receives the outputs now")
	// ErrHostKey means that the server does not have the host key that was pinned at enrolment. Nothing was sent.
	ErrHostKey = errors.New("the SFTP server's host key is not the pinned one (the key in agent.toml)")
)

// refusalKind is ErrRefused in other words.
type refusalKind string

func (k refusalKind) Error() string { return string(k) }
func (refusalKind) Unwrap() error   { return ErrRefused }
