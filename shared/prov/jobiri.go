package prov

import "strings"

// JobIRI returns the IRI that JobID has in the documents of an authority.
func JobIRI(authority, job string) string {
	return strings.TrimRight(authority, "/") + "/id/job/" + JobID(job).Local
}
