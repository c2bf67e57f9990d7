package prov

import (
	"strings"

	"consort/shared/ids"
)

// Project is what the job of a script has used of the project in which it ran.
type Project struct {
	Commit   string        `json:"commit,omitempty"`   // of git
	Modified bool          `json:"modified,omitempty"` // files differed from the commit
	Files    []ProjectFile `json:"files,omitempty"`
	OnlyNode bool          `json:"onlyNode,omitempty"` // the other uploaded files are NotReadOnNode
	// Warnings say that reads were not observed, that steps are missing, or that files are retracted.
	Warnings []string `json:"warnings,omitempty"`
}

// ProjectFile is an input that no definition declares. Its role is its path. It has Job and Result, or Owner and Name.
type ProjectFile struct {
	Input
	Access string `json:"access"`
}

// The values of ProjectFile.Access.
const (
	AccessRead     = "read"
	AccessUnknown  = "unknown"
	AccessReplaced = "replaced" // unknown, and an earlier run's output that the job has written again
)

// NotReadOnNode is all that is known of an unread file if the site sees no reads of other nodes.
const NotReadOnNode = "not read on the job's node"

var (
	nameOthers   = fedTerm("otherFiles")
	nameAccess   = fedTerm("access")
	nameCommit   = fedTerm("gitCommit")
	nameModified = fedTerm("gitModified")
	nameWarning  = fedTerm("inputWarning")
)

// ProjectFileID names a file of a user's project that no job has produced: ent:file.<owner>.<SHA-256>.<file name>. So
// all jobs of the user that read the file have the same entity, in whichever directory they start.
func ProjectFileID(owner, sha, name string) QName {
	return QName{"ent", joinDots("file", escapeInner(owner), sha, escapeLast(name))}
}

// ParseProjectFileID reads a local name made by ProjectFileID. It returns false for any other.
func ParseProjectFileID(local string) (owner, sha string, ok bool) {
	parts := strings.SplitN(local, ".", 4)
	if len(parts) < 4 || parts[0] != "file" || !ids.ValidSHA256(parts[2]) {
		return "", "", false
	}
	return unescape(parts[1]), parts[2], true
}

func (l *attrList) addProject(p *Project) {
	if p.Commit != "" {
		l.addText(nameCommit, p.Commit)
		l.add(nameModified, Boolean(p.Modified))
	}
	if p.OnlyNode {
		l.addText(nameOthers, NotReadOnNode)
	}
	for _, warning := range p.Warnings {
		l.addText(nameWarning, warning)
	}
}

func (b *builder) addProjectFiles() {
	began, hasStarted := b.usageTime()
	if !hasStarted {
		return
	}

	for i := range b.job.Project.Files {
		f := &b.job.Project.Files[i]
		id := b.addInput(&f.Input)
		if f.Job == "" {
			b.addAttribution(id, "Provider")
		}

		l := withRole(f.Role)
		l.addText(nameAccess, f.Access)
		b.add(Statement{Kind: Usage, Refs: []QName{b.jobID, id}, Time: began, Attrs: l})
	}
}

// ProjectSource returns the job that has produced the file of a usage, if that file was in a script's project and the
// history continues there.
func (st *Statement) ProjectSource() (job, role string, ok bool) {
	access := attrText(st, nameAccess)
	job, _, _ = strings.Cut(st.Ref(1).Local, ".")
	return job, attrText(st, nameRole), access != "" && access != AccessReplaced && ids.ValidJob(job)
}

// projectLines returns what a tree says of the project of a job.
func projectLines(job *Statement) (lines []string) {
	if commit := attrText(job, nameCommit); commit != "" {
		if modified, _ := job.Attr(nameModified); modified == Boolean(true) {
			commit += " with uncommitted changes"
		}
		lines = append(lines, "from  git commit "+commit)
	}
	if others := attrText(job, nameOthers); others != "" {
		lines = append(lines, "note  the other uploaded files were "+others)
	}
	for _, a := range job.Attrs {
		if a.Name == nameWarning {
			lines = append(lines, "warning  "+a.Value.text)
		}
	}
	return lines
}
