package rocrate

import (
	"fmt"
	"strconv"

	"consort/shared/prov"
	"consort/shared/study"
	"consort/shared/userapi"
)

// projectsFormat is the first StudyFormat whose metadata have the projects of scripts. The records of an earlier format
// can have them too, as they were copied from the server.
const projectsFormat = 2

// madeFile is a result as a userapi.GroupFile names it.
type madeFile struct{ job, result string }

// noteResult remembers the id of a result, for the scripts that have read it.
func (m *studyGraph) noteResult(j JobItems, item Item, id string) {
	if m.Format >= projectsFormat && j.Step < len(m.Steps)-1 {
		m.made[madeFile{j.ID, item.Output}] = id
		m.made[madeFile{j.ID, item.Output + "/" + item.Path}] = id
	}
}

// addProject returns the ids of the files that a script has read, and of the other facts about its project.
func (m *studyGraph) addProject(j JobItems) (inputs, properties []string) {
	if m.Format < projectsFormat || j.Project == nil {
		return nil, nil
	}
	for _, g := range j.Project.Groups {
		if g.Number == len(m.groups) {
			m.groups = append(m.groups, m.addGroup(j, g))
		}
		inputs = append(inputs, m.groups[g.Number]...)
	}

	if git := j.Project.Git; git != nil {
		properties = m.g.addCommit(git.Commit, git.Modified)
	}
	if why := j.Project.Unobserved; why != "" {
		properties = append(properties, m.g.addValue("#"+j.ID+"-unobserved", "why reads were not observed", why, ""))
	}
	return inputs, properties
}

// describeJob states OnlyNode as prose, because a new fact would need a new StudyFormat.
func describeJob(j JobItems) prose {
	text := "Job " + j.ID + " of " + study.CodeName(j.Code) + "."
	if j.Project != nil && j.Project.OnlyNode {
		text += " The other uploaded files were " + prov.NotReadOnNode + "."
	}
	return prose(text)
}

// addCommit returns the ids of two values, which jobs share.
func (g *entityWriter) addCommit(commit string, isModified bool) []string {
	modified := strconv.FormatBool(isModified)
	return []string{
		g.addValue("#git-commit-"+commit, "git commit", commit, ""),
		g.addValue("#git-modified-"+modified, "files differed from the git commit", modified, ""),
	}
}

// addGroup returns the ids with which jobs refer to a group. The rows of a sweep refer to many files as one dataset.
func (m *studyGraph) addGroup(j JobItems, g *userapi.FileGroup) []string {
	const mostInRow = 4
	var read, maybeRead []string
	for _, f := range g.Files {
		id := m.made[madeFile{f.Job, f.Result}]
		if id == "" {
			id = m.addItem(Item{RecordFile: userapi.RecordFile{Path: f.Path, SHA256: f.SHA256, Size: f.Size}})
		}
		if f.Maybe {
			maybeRead = append(maybeRead, id)
		} else {
			read = append(read, id)
		}
	}

	prefix := fmt.Sprintf("%s#files-%d", m.names.iri(prov.JobID(j.ID)), g.Number)
	if len(read) > mostInRow && m.Steps[j.Step].Jobs > 1 {
		read = []string{m.addDataset(prefix+"-read", "Files that were read", read)}
	}
	if maybeRead == nil {
		return read
	}
	return append(read, m.addDataset(prefix+"-maybe-read", "Files that may have been read", maybeRead))
}

func (m *studyGraph) addDataset(id string, name prose, files []string) string {
	e := entity{"@id": id, "@type": "Dataset", "name": name}
	e.link("hasPart", files...)
	m.parts = append(m.parts, m.g.add(e))
	return id
}
