package provenance

import (
	"errors"
	"strings"

	"consort/coordinator/state"
	"consort/shared/prov"
)

// followAgentsOf continues from a job to its user and its site, if the query wants that.
func (t *traversal) followAgentsOf(s step, j *seenJob) error {
	if !t.options.followAgents || !j.isVisible || j.job.Deleted {
		return nil
	}
	t.enqueue(step{node{agentNode, agentOfOwner(j.job.Owner).Local}, s.direction, s.depth + 1})
	if j.job.Site != "" {
		t.enqueue(step{node{agentNode, prov.SiteID(j.job.Site).Local}, s.direction, s.depth + 1})
	}
	return nil
}

// anonymous is the name of the agent of jobs without an owner.
const anonymous = "anonymous"

func agentOfOwner(owner string) prov.QName {
	if owner == "" {
		owner = anonymous
	}
	return prov.UserID(owner)
}

// followJobsOf continues from an agent, a definition or a program to its jobs that the caller may read.
func (t *traversal) followJobsOf(s step) error {
	property, values, ok := searchKeyOf(s.node)
	if !ok {
		return nil
	}

	var cursor []byte
	for read := 0; read < maxVisitedJobs; read += readAtOnce {
		found, next, err := t.view.SearchJobs(property, values, cursor, readAtOnce)
		if err != nil {
			return err
		}
		for _, f := range found {
			job, err := t.service.foundJob(t.view, t.caller, f.Job)
			if errors.Is(err, ErrNotFound) {
				continue
			}
			if err != nil {
				return err
			}
			j, err := t.addJob(job.Id, s.depth+1, byIndex)
			if err != nil {
				return err
			}
			if t.isFull {
				return nil
			}
			if j != nil {
				t.enqueue(step{node{jobNode, job.Id}, s.direction, s.depth + 1})
			}
		}
		if cursor = next; next == nil {
			return nil
		}
	}

	t.hasMore, t.isCutOff = true, true
	return nil
}

// searchKeyOf returns the index, and the key in it, that lists the jobs of an agent, a definition or a program. It
// returns false for agents without jobs, such as the authors of a definition.
func searchKeyOf(n node) (property state.SearchProperty, values []string, ok bool) {
	switch n.kind {
	case definitionNode:
		name, version := splitDefinitionID(n.name)
		return state.ByDefinition, []string{name + "@" + version}, true
	case softwareNode:
		name, version, ok := prov.ParseSoftwareID(n.name)
		return state.BySoftware, []string{name, version}, ok
	}

	kind, rest, _ := strings.Cut(n.name, ".")
	switch kind {
	case "user":
		name, err := unescapeLast(rest)
		if name == anonymous {
			name = ""
		}
		return state.ByOwner, []string{name}, err == nil
	case "site":
		site, _, _ := strings.Cut(rest, ".")
		name, err := unescapeLast(site)
		return state.BySite, []string{name}, err == nil
	}
	return 0, nil, false
}
