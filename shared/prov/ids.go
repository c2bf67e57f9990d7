package prov

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"
	"time"
)

// The functions of this file name the nodes of graphs. The names are permanent: a change would cut the lineage of all
// earlier jobs. All parts are escaped, so any text may be passed.

func joinDots(parts ...string) string { return strings.Join(parts, ".") }

// escapeFirst escapes the first part of a name. Dots separate the parts, so they are escaped too.
func escapeFirst(s string) string { return strings.ReplaceAll(Escape(s), ".", "_x2E_") }

// escapeLast escapes the last part of several. It may begin with a digit.
func escapeLast(s string) string {
	if s == "" {
		return emptyEscape
	}
	return Escape("a" + s)[1:]
}

// escapeInner escapes a part between others.
func escapeInner(s string) string { return strings.ReplaceAll(escapeLast(s), ".", "_x2E_") }

// JobID names the activity of a job: job:<job>.
func JobID(job string) QName { return QName{"job", escapeFirst(job)} }

// AttemptID names the activity of one attempt: job:<job>.a<epoch>.
func AttemptID(job string, epoch uint64) QName {
	return QName{"job", joinDots(escapeFirst(job), "a"+strconv.FormatUint(epoch, 10))}
}

// TransferID names the activity of one transfer of files, counted from 1: job:<job>.x<n>.
func TransferID(job string, n int) QName {
	return QName{"job", joinDots(escapeFirst(job), "x"+strconv.Itoa(n))}
}

// ParameterID names a parameter as given to a job: job:<job>.p.<name>.
func ParameterID(job, name string) QName { return jobPart(job, "p", name, 0) }

// ConfigID names a configuration file, or the script, as given to a job: job:<job>.c.<file>.
func ConfigID(job, file string) QName { return jobPart(job, "c", file, 0) }

// UsageID names a job's use of an input: job:<job>.u.<role>, with .<n> where a role has several inputs.
func UsageID(job, role string, n int) QName { return jobPart(job, "u", role, n) }

// GenerationID names a job's making of a result: job:<job>.g.<result id>.
func GenerationID(job, result string) QName { return jobPart(job, "g", result, 0) }

func jobPart(job, part, name string, n int) QName {
	if n > 0 {
		return QName{"job", joinDots(escapeFirst(job), part, escapeInner(name), strconv.Itoa(n))}
	}
	return QName{"job", joinDots(escapeFirst(job), part, escapeLast(name))}
}

// ResultID names a result of a job: ent:<job>.r.<result id>. A member of a collection has the result id
// <result>/<path>. Logs have the result ids stdout and stderr.
func ResultID(job, result string) QName {
	return QName{"ent", joinDots(escapeFirst(job), "r", escapeLast(result))}
}

// MemberID names a member of a result that is a collection.
func MemberID(job, result, path string) QName { return ResultID(job, result+"/"+path) }

// UploadID names an uploaded file: ent:up.<id>.
func UploadID(id string) QName { return QName{"ent", joinDots("up", escapeLast(id))} }

// ExternalID names the content of a URL: ent:ext.<hash of the URL>.<start of the content's SHA-256>. New content
// under an old URL is a new entity. Without a digest the last part is missing. The hash is that of PublicURL, so that
// a file has the same name under a newly signed URL.
func ExternalID(rawURL, sha string) QName {
	public := PublicURL(rawURL)
	if public == invalidURL {
		public = rawURL
	}
	sum := sha256.Sum256([]byte(public))
	name := joinDots("ext", hex.EncodeToString(sum[:16]))
	if sha != "" {
		name = joinDots(name, escapeLast(sha[:min(len(sha), 32)]))
	}
	return QName{"ent", name}
}

// RetractionID names one retraction of an entity, which may be withdrawn and repeated: job:retract.<microseconds of
// Unix time>.<local name of the entity>.
func RetractionID(entity QName, at time.Time) QName {
	return QName{"job", joinDots("retract", strconv.FormatInt(at.UnixMicro(), 10), entity.Local)}
}

// ProvenanceID names the provenance record of a job: ent:<job>.r.prov. No result of a definition has such an id.
func ProvenanceID(job string) QName { return ResultID(job, "prov") }

// InternalProvenanceID names the provenance that a code wrote: ent:<job>.r.provenance. This is the stored file and
// also the bundle of its statements.
func InternalProvenanceID(job string) QName { return ResultID(job, internalLog) }

// internalLog is the result id of a code's own provenance, and its name among the logs.
const internalLog = "provenance"

// SoftwareID names a version of a program that jobs ran with: ent:sw.<name>.<version>.
func SoftwareID(name, version string) QName {
	return QName{"ent", joinDots("sw", escapeInner(name), escapeLast(version))}
}

// ParseSoftwareID reads a local name made by SoftwareID. It returns false for any other.
func ParseSoftwareID(local string) (name, version string, ok bool) {
	parts := strings.SplitN(local, ".", 3)
	if len(parts) < 3 {
		return "", "", false
	}
	name, version = unescape(parts[1]), unescape(parts[2])
	return name, version, SoftwareID(name, version).Local == local
}

// ReplicaID names the copy of an input staged at a site: ent:<job>.in.<role>[.<n>].<site>.
func ReplicaID(job, role string, n int, site string) QName {
	local := joinDots(escapeFirst(job), "in", escapeInner(role))
	if n > 0 {
		local = joinDots(local, strconv.Itoa(n))
	}
	return QName{"ent", joinDots(local, escapeLast(site))}
}

// checkpointID names the checkpoint that an attempt has left: ent:<job>.checkpoint.<epoch>.
func checkpointID(job string, epoch uint64) QName {
	return QName{"ent", joinDots(escapeFirst(job), "checkpoint", strconv.FormatUint(epoch, 10))}
}

// ContentID names content, independent of where it is stored: data:sha256-<64 hexadecimal digits>.
func ContentID(sha string) QName { return QName{"data", Escape("sha256-" + sha)} }

// DefinitionID names a version of a job definition: jdl:<name>.v<version>.
func DefinitionID(name, version string) QName {
	return QName{"jdl", joinDots(escapeFirst(name), "v"+escapeLast(version))}
}

// The parts of a definition version.
const (
	PartUsed      = "u"
	PartGenerated = "g"
	PartParameter = "p"
	PartConfig    = "c"
	PartSoftware  = "s"
	// The descriptions of the files that are used and generated.
	PartUsedFile      = "ud"
	PartGeneratedFile = "gd"
)

// DefinitionPartID names a part of a definition version: jdl:<name>.v<version>.<part>.<what>.
func DefinitionPartID(name, version, part, what string) QName {
	return QName{"jdl", joinDots(DefinitionID(name, version).Local, part, escapeLast(what))}
}

// UserID names a user: agt:user.<name>. The prefix keeps users apart from sites of the same name.
func UserID(name string) QName { return QName{"agt", joinDots("user", escapeLast(name))} }

// PersonID names a person without an account: agt:orcid.<ORCID>, or without one agt:person.<name>.
func PersonID(name, orcid string) QName {
	if orcid != "" {
		return QName{"agt", joinDots("orcid", escapeLast(orcid))}
	}
	return QName{"agt", joinDots("person", escapeLast(name))}
}

// SiteID names a site as an organisation: agt:site.<name>.
func SiteID(site string) QName { return QName{"agt", joinDots("site", escapeLast(site))} }

// SiteAgentID names the agent program of a site: agt:site.<name>.agent.
func SiteAgentID(site string) QName {
	return QName{"agt", joinDots("site", escapeInner(site), "agent")}
}

// BatchID names the batch system of a site: agt:site.<name>.batch.<system>.
func BatchID(site, system string) QName {
	return QName{"agt", joinDots("site", escapeInner(site), "batch", escapeLast(system))}
}

// CoordinatorID names the coordinators as one agent: agt:ctl.
func CoordinatorID() QName { return QName{"agt", "ctl"} }
