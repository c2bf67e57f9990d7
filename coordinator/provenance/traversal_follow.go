package provenance

import (
	"errors"
	"slices"

	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/prov"
)

// followNode adds the neighbours of a node.
func (t *traversal) followNode(s step) error {
	if s.kind == fileNode {
		if err := t.followCollection(s); err != nil {
			return err
		}
	}
	if t.options.depth != All && s.depth >= t.options.depth {
		return nil
	}
	switch s.kind {
	case jobNode:
		return t.followJob(s)
	case fileNode:
		return t.followFile(s)
	case contentNode:
		return t.followContent(s)
	case agentNode, definitionNode, softwareNode:
		return t.followJobsOf(s)
	}
	return nil
}

func (t *traversal) followJob(s step) error {
	j := t.jobs[s.name]
	if j == nil {
		return nil
	}
	if err := t.followAgentsOf(s, j); err != nil {
		return err
	}
	if s.direction == Back {
		return t.followInputs(s, j)
	}
	j.hasResults = true
	return t.followResults(s, j)
}

// followInputs continues from a job to the files that it used, and to the job whose results it reused.
func (t *traversal) followInputs(s step, j *seenJob) error {
	if from := j.job.ReusedFrom; from != "" {
		source, err := t.addJob(from, s.depth+1, wayFrom(j.isVisible))
		if err != nil {
			return err
		}
		if source != nil {
			t.addEdge(s.node, node{jobNode, from}, CachedFrom, "")
			t.enqueue(step{node{jobNode, from}, Back, s.depth + 1})
		}
	}

	inputs, err := readInputs(t.view, j.job)
	if err != nil {
		return err
	}
	for _, in := range inputs {
		if in.isMember && t.options.withoutRows {
			continue
		}
		f := t.addFile(in.local, in.info)
		if err := t.showFile(j, in.local, in.info); err != nil {
			return err
		}
		f.isNearStart = f.isNearStart || s.depth == 0
		n := node{fileNode, in.local}
		t.addEdge(s.node, n, Used, in.role)
		if !in.isOfSweep || !t.options.withoutRows {
			t.enqueue(step{n, Back, s.depth + 1})
		}
	}
	return t.followProject(s, j)
}

// followResults continues from a job to its results. A result that no job used ends there.
func (t *traversal) followResults(s step, j *seenJob) error {
	results, err := t.view.Results(s.name)
	if errors.Is(err, state.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	private, err := t.service.cfg.Jobs.PrivateFor(t.view, t.caller, j.job)
	if err != nil {
		return err
	}
	outputs := private.Shared(results).Recorded()
	used, err := t.view.UsedResults(s.name, len(results.Recorded()))
	if err != nil {
		return err
	}

	byScripts, err := t.scripts.links.UsesOf(s.name)
	if content.IsUnreadable(err) {
		t.scripts.damage = err
	} else if err != nil {
		return err
	}
	for _, o := range outputs {
		n := node{fileNode, prov.ResultID(s.name, o.Id).Local}
		info := outputInfo(s.name, o)
		t.addFile(n.name, info)
		if err := t.showFile(j, n.name, info); err != nil {
			return err
		}
		t.addEdge(n, s.node, GeneratedBy, o.Id)
		uses, ok := used[o.Id]
		if ok && !uses.More {
			t.knownUses[n.name] = uses.By
		}
		if ok || len(byScripts) > 0 || t.options.sameContent {
			t.enqueue(step{n, Forth, s.depth + 1})
		}
	}
	return nil
}

// followCollection continues from a file to the collection that contains it. This does not count as a step.
func (t *traversal) followCollection(s step) error {
	collection, ok := collectionOf(s.name)
	if !ok || s.direction != Back {
		return nil
	}
	job, result, _ := makerOf(collection)
	member := t.files[s.name]
	c := t.addFile(collection, FileInfo{Job: job, Result: result, Collection: true})
	if member.isVisible && !c.isVisible {
		f, err := t.service.findIndexedFile(t.view, t.caller, collection)
		switch {
		case errors.Is(err, ErrNotFound):
			c.isVisible, c.viaJob = true, member.viaJob // the name of the member contains its name
		case err != nil:
			return err
		default:
			c.isVisible, c.viaJob, c.info = true, f.viaJob, f.info
		}
	}
	n := node{fileNode, collection}
	t.addEdge(n, s.node, MemberOf, "")
	t.enqueue(step{n, Back, s.depth})
	return nil
}

// followFile continues from a file to the job that made it, or to the jobs that used it.
func (t *traversal) followFile(s step) error {
	f := t.files[s.name]
	if err := t.followSameContent(s, f); err != nil {
		return err
	}

	if s.direction == Forth {
		if err := t.followUses(s, f); err != nil {
			return err
		}
		if err := t.followScripts(s); err != nil {
			return err
		}
		if t.options.withCopies && s.depth == 0 {
			if err := t.followCopies(s, f); err != nil {
				return err
			}
		}
		return t.followMemberUses(s, f)
	}

	if _, member := collectionOf(s.name); member {
		return nil // followCollection leads to the job
	}
	job, result, ok := makerOf(s.name)
	if !ok {
		return nil
	}

	j, err := t.addJob(job, s.depth+1, wayFrom(f.isVisible))
	if err != nil || j == nil {
		return err
	}

	if j.job.Deleted && f.isVisible {
		j.isVisible = true // the name of the visible file contains its id
	}
	if err := t.showFile(j, s.name, f.info); err != nil {
		return err
	}
	n := node{jobNode, job}
	t.addEdge(s.node, n, GeneratedBy, result)
	t.enqueue(step{n, Back, s.depth + 1})
	return nil
}

// followUses continues from a file to the jobs that used it, the newest first.
func (t *traversal) followUses(s step, f *seenFile) error {
	if known, ok := t.knownUses[s.name]; ok {
		return t.followKnownUses(s, f, known)
	}
	var cursor []byte
	for {
		uses, next, err := t.view.UsesOf(s.name, cursor, readAtOnce)
		if err != nil {
			return err
		}
		for _, u := range uses {
			if err := t.followUse(s, f, u.Job, u.Role); err != nil {
				return err
			}
			if t.isFull {
				return nil
			}
		}
		if next == nil {
			return nil
		}
		cursor = next
	}
}

// followKnownUses is followUses without reading the index.
func (t *traversal) followKnownUses(s step, f *seenFile, uses []state.ResultUse) error {
	for _, u := range slices.Backward(uses) { // sorted by job id, which begins with the time
		if err := t.followUse(s, f, u.Job, u.Role); err != nil || t.isFull {
			return err
		}
	}
	return nil
}

func (t *traversal) followUse(s step, f *seenFile, job, role string) error {
	j, err := t.addUser(s, job)
	if err != nil || j == nil {
		return err
	}
	return t.addUse(s, f, j, role)
}

// addUser is addJob for a job that has used the file of a step. The public gets no redacted node for such a job, because
// these nodes would show how private work goes on.
func (t *traversal) addUser(s step, job string) (*seenJob, error) {
	source, _, isResult := makerOf(s.name)
	if f := t.files[s.name]; !isResult && f != nil {
		source = f.viaJob
	}
	origin, err := t.view.Job(source)
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		return nil, err
	}

	if err == nil && t.service.cfg.Guard.IsOnlyPublic(t.caller, origin) {
		user, err := t.view.JobOrDeleted(job)
		if err != nil || !t.service.mayFind(t.caller, user) {
			return nil, err
		}
	}
	return t.addJob(job, s.depth+1, byIndex)
}

// addUse adds the relation of a job to a file that it used, and continues from the job.
func (t *traversal) addUse(s step, f *seenFile, j *seenJob, role string) error {
	if err := t.showFile(j, s.name, f.info); err != nil {
		return err
	}
	n := node{jobNode, j.job.Id}
	t.addEdge(n, s.node, Used, role)
	t.enqueue(step{n, Forth, s.depth + 1})
	return nil
}

// followMemberUses continues from a collection to the jobs that used single files of it.
func (t *traversal) followMemberUses(s step, f *seenFile) error {
	job, result, ok := makerOf(s.name)
	if !ok || !f.info.Collection {
		return nil
	}

	uses, err := t.view.MemberUses(job, result, maxVisitedJobs)
	if err != nil {
		return err
	}
	for _, u := range uses {
		if t.isFull {
			return nil
		}
		j, err := t.addUser(s, u.Job)
		if err != nil {
			return err
		}
		if j == nil {
			continue
		}

		n := node{fileNode, prov.MemberID(job, result, u.Path).Local}
		in, err := findUse(t.view, j.job, n.name)
		if err != nil {
			return err
		}

		member := t.addFile(n.name, in.info)
		if f.isVisible && !member.isVisible {
			member.isVisible, member.viaJob = true, f.viaJob
		}
		t.addEdge(s.node, n, MemberOf, "")
		if err := t.addUse(step{n, Forth, s.depth}, member, j, in.role); err != nil {
			return err
		}
	}
	return nil
}

// findUse returns the input of a job that is the given file.
func findUse(v *state.View, j *state.Job, local string) (jobInput, error) {
	used, err := readInputs(v, j)
	var found jobInput
	for _, in := range used {
		switch {
		case in.local != local:
		case found.local == "":
			found = in
		default: // the same file in several roles: separated by commas, as in state.Use
			found.role += "," + in.role
		}
	}
	return found, err
}

// followSameContent continues from a file to others with the same content, if the query wants that.
func (t *traversal) followSameContent(s step, f *seenFile) error {
	key := f.info.SHA256 + s.direction.String()
	if !t.options.sameContent || !f.isVisible || f.info.SHA256 == "" || t.seenContent[key] {
		return nil
	}
	t.seenContent[key] = true

	others, more, err := t.scripts.allWithContent(f.info.SHA256, s.name)
	if err != nil {
		return err
	}
	t.hasMore, t.isCutOff = t.hasMore || more, t.isCutOff || more

	for _, o := range others {
		n := node{fileNode, o.local}
		same := t.addFile(o.local, o.info)
		same.isVisible, same.viaJob = true, o.viaJob
		if same.info.SHA256 == "" {
			same.info = o.info
		}
		t.addEdge(s.node, n, SameContent, "")
		if t.options.depth == All || s.depth+2 <= t.options.depth {
			t.enqueue(step{n, s.direction, s.depth + 2})
		}
	}
	return nil
}

// followContent continues from a content to the files that have it.
func (t *traversal) followContent(s step) error {
	found, more, err := t.scripts.allWithContent(s.name, "")
	if err != nil {
		return err
	}
	t.hasMore, t.isCutOff = t.hasMore || more, t.isCutOff || more

	for _, o := range found {
		f := t.addFile(o.local, o.info)
		f.isVisible, f.viaJob, f.isOnPage = true, o.viaJob, f.isOnPage || t.options.from.skippedJobs == 0
		t.enqueue(step{node{fileNode, o.local}, s.direction, s.depth + 1})
	}
	return nil
}
