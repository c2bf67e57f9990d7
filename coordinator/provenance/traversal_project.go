package provenance

import (
	"slices"
	"strings"

	"consort/shared/script"
)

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
	project, err := t.service.readProject(t.view, t.caller, j.job, nil, t.options.withoutRows)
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
	followed := map[string]script.Access{} // by job
	for use, err := range t.scripts.usesOf(s.name) {
		if err != nil || t.isFull || !t.hasRoomForEdge() {
			return err
		}
		if t.options.onlyJobs && followed[use.job.Id] >= use.Access {
			continue
		}
		followed[use.job.Id] = use.Access
		j, err := t.addUser(s, use.job.Id)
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
		if use.Access != script.Read {
			t.isDoubt[edge{user, file, Used, use.Role()}] = true
		}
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

// doubtfulEffects returns the nodes of a traversal forth that depend on its start only if files were read that may not
// have been.
func (t *traversal) doubtfulEffects() map[node]bool {
	if len(t.isDoubt) == 0 {
		return nil
	}
	isDoubtful := map[node]bool{}
	effects := map[node][]node{}
	for _, e := range t.edges {
		cause, effect := e.to, e.from
		if e.relation == MemberOf {
			cause, effect = effect, cause
		}
		isDoubtful[effect] = true
		if !t.isDoubt[e] {
			effects[cause] = append(effects[cause], effect)
		}
	}

	delete(isDoubtful, t.order[0]) // the job that has made the start can have read the same bytes
	certain := slices.DeleteFunc(slices.Clone(t.order), func(n node) bool { return isDoubtful[n] })
	for i := 0; i < len(certain); i++ {
		for _, effect := range effects[certain[i]] {
			if isDoubtful[effect] {
				delete(isDoubtful, effect)
				certain = append(certain, effect)
			}
		}
	}
	return isDoubtful
}
