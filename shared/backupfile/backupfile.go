// Package backupfile writes and reads the file of "consort cluster backup". It is a tar archive, so that operators can
// take single files from it:
//
//	backup.json        Header
//	state/1, 2, …      a snapshot of the state; in parts, because tar needs each size first
//	files/<SHA-256>    the stored files
//	summary.json       Summary
//	SHA256             of all bytes before its content
//
// A backup of FormatListed has the entries list/1, 2, … in place of the files. Each of their lines is "SHA-256 SIZE".
// Package backupstore keeps the files of such backups, and gets them in archives of this format without a state.
//
// An empty entry "wait" can be anywhere. It keeps a connection open while the next file is fetched.
package backupfile

import "time"

// Formats of a backup. A program that knows only the first must not restore the second without its files.
const (
	FormatWhole  = 1
	FormatListed = 2
)

const (
	headerEntry  = "backup.json"
	statePrefix  = "state/"
	filePrefix   = "files/"
	listPrefix   = "list/"
	waitEntry    = "wait"
	summaryEntry = "summary.json"
	sumEntry     = "SHA256"
)

// Header is the first entry of a backup.
type Header struct {
	Format  int               `json:"format"`  // default: FormatWhole
	Version string            `json:"version"` // of the coordinator
	Cluster string            `json:"cluster"`
	Time    time.Time         `json:"time"`
	Keys    map[string][]byte `json:"keys"` // by name of their file
}

// Summary describes a backup.
type Summary struct {
	Cluster string    `json:"cluster"`
	Time    time.Time `json:"time"`
	Files   int       `json:"files"`
	Bytes   int64     `json:"bytes"`   // of the files
	Missing int       `json:"missing"` // files that are in use, but that no node could read
}
