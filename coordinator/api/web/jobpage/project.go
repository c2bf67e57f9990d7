package jobpage

import (
	"context"

	"consort/coordinator/api/page"
	"consort/coordinator/content"
	"consort/coordinator/provenance"
)

// projectFacts are the files that a script has read.
type projectFacts struct {
	Git      string
	Warnings []string
	Files    []projectFile
	More     int
	OnlyNode bool

	sweeps []provenance.Gathered
}

type projectFile struct {
	Name, Size       string
	JobURL, SweepURL string // that has produced it
}

// projectFacts returns nil if there is nothing to show.
func (v *jobView) projectFacts(ctx context.Context, d *jobData) (*projectFacts, error) {
	const mostFiles = 60
	project, err := v.Provenance.ProjectOf(ctx, v.user, d.Job)
	if content.IsUnreadable(err) {
		return &projectFacts{Warnings: []string{"the server cannot read the list of the project's files"}}, nil
	}
	if err != nil || project.Git == nil && len(project.Inputs)+len(project.Warnings) == 0 {
		return nil, err
	}

	facts := &projectFacts{sweeps: project.Gathered(), Warnings: project.Warnings, Git: project.Git.Text()}
	facts.OnlyNode = project.OnlyNode
	for _, in := range project.Inputs {
		if len(facts.Files) == mostFiles {
			facts.More += 1 + in.More
			continue
		}

		f := projectFile{Name: in.Role()}
		if in.More == 0 {
			f.Size = page.Bytes(in.Size)
		}
		if in.Sweep != "" {
			f.SweepURL = v.sweepURL(ctx, in.Sweep)
		} else {
			f.JobURL = v.jobURL(ctx, in.Job)
		}
		facts.Files = append(facts.Files, f)
	}
	return facts, nil
}

// gathered returns the inputs of a job that come from the rows of sweeps.
func (f *jobFacts) gathered(d *jobData) []provenance.Gathered {
	all := provenance.GatheredBy(d.Job)
	if f.Project != nil {
		all = append(all, f.Project.sweeps...)
	}
	return all
}
