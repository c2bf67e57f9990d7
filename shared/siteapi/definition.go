package siteapi

import "time"

// Paths for the administrator's commands of an agent. They change nothing, so they can be used while the agent runs.
const (
	SelfPath       = "/sites/v1/self"        // GET -> Self
	DefinitionPath = "/sites/v1/definitions" // GET …/NAME or …/NAME@VERSION -> DefinitionFiles
)

// Self is what the coordinators know about the site that asks. The answer shows that they accept the site's key.
type Self struct {
	Site string    `json:"site"`
	Time time.Time `json:"time"`
	SFTP []SFTP    `json:"sftp,omitempty"` // as in PollResponse
}

// DefinitionFiles lists the files of a published definition, for an administrator who decides whether to allow it. Each
// is at DefinitionPath/NAME@VERSION/files/SHA256. The agent computes the digest from the files.
type DefinitionFiles struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	List    []File `json:"list,omitempty"`

	Versions []DefinitionVersion `json:"versions,omitempty"` // all that the site may read, the newest first
}

// DefinitionVersion helps to find the versions that a policy allows. The agent does not trust it.
type DefinitionVersion struct {
	Version string `json:"version"`
	Digest  string `json:"digest"`
}
