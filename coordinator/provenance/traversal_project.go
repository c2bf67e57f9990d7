package provenance

import "strings"

// maxEdges limits a traversal through projects, where each of many rows can have read many files.
const maxEdges = 150_000

// hasRoomForEdge marks the answer as incomplete if it is false.
func (t *traversal) hasRoomForEdge() bool {
	if len(t.edges) < maxEdges {
		return true
	}
	t.hasMore = true
	t.isCutOff = true
	return false
}

// followProject continues from a script's job to the files that it has read. Unlike declared inputs, those that the
// caller may not know are left out: their number would reveal the size of a project or a sweep.
func (t *traversal) followProject(s step, j *seenJob) error {
	if !j.isVisible {
		return nil
	}
	if err := t.memory.addProject(t.view, j.job); err != nil {
		return err
	}
	project, err := t.service.readProject(t.view, t.caller, j.job, t.options.withoutRows)
	if err != nil {
		return err
	}
	if t.options.asDocuments {
		project = project.documented()
	}

	isFollowed := map[string]bool{"": true}
	for _, in := range project.Inputs {
		if t.options.onlyJobs && (isFollowed[in.Job] || in.IsReplaced) || !j.isOnPage && in.Job == "" {
			continue
		}
		isFollowed[in.Job] = true
		if !t.hasRoomForEdge() {
			return nil
		}

		n := t.addProjectFile(in, j.job.Id)
		t.addEdge(s.node, n, Used, in.Role())
		if in.Sweep == "" {
			t.enqueue(step{n, Back, s.depth + 1})
		}
	}
	return nil
}

// addProjectFile adds a file that the caller may know because of a job.
func (t *traversal) addProjectFile(in ProjectInput, viaJob string) node {
	n := node{fileNode, in.Entity()}
	if f := t.addFile(n.name, FileInfo{}); !f.isVisible {
		f.info = projectFileInfo(in.File)
		f.info.SHA256 = strings.Clone(in.SHA256) // a part of the folder's list would keep all of it in memory
		f.isVisible = true
		f.viaJob = viaJob
	}
	return n
}

// followScripts continues from a file or a collection to the scripts that have read it, or may have.
func (t *traversal) followScripts(s step) error {
	for use, err := range t.scripts.usesOf(s.name) {
		if err != nil || t.isFull || !t.hasRoomForEdge() {
			return err
		}
		if t.options.onlyJobs && t.jobs[use.job.Id] != nil {
			continue
		}
		j, err := t.addJob(use.job.Id, s.depth+1, false)
		if err != nil {
			return err
		}
		if j == nil {
			continue
		}

		file := t.addReadFile(use)
		if file != s.node {
			t.addEdge(s.node, file, MemberOf, "")
		}
		user := node{jobNode, use.job.Id}
		t.addEdge(user, file, Used, use.Role())
		t.enqueue(step{user, Forth, s.depth + 1})
	}
	return nil
}

func (t *traversal) addReadFile(use scriptUse) node {
	if use.isReadable {
		return t.addProjectFile(use.ProjectInput, use.job.Id)
	}

	own := *use.File // the caller has produced it, but may not know how the other user has named it
	own.Path = use.Result
	return t.addProjectFile(ProjectInput{File: &own}, use.Job)
}
