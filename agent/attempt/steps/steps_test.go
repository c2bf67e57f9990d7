package steps

import (
	"fmt"
	"testing"

	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/workspace"
	"consort/agent/attempt/workspace/workspacetest"
	"consort/agent/inplace"
)

// TestChoiceSurvivesRestart: the record of a prepared job leads to the same kinds as its definition.
func TestChoiceSurvivesRestart(t *testing.T) {
	const site = "script.site.name = 'tycho.ada'\n"
	inPlace := "script.site.in_place = { directory = '/data', store = 's', number = '1' }\n"
	jobScript := "script.batch.job_name = 'j'\nscript.site.as_written = true\nscript.site.slurm = {}\n"
	script, claimed := workspace.Prepared{Nest: "_"}, workspace.Prepared{Nest: "_", Start: new(inplace.Start)}
	slurm := launch.Plan{Slurm: new(launch.SlurmJob)}

	for _, c := range []struct {
		text     string
		prepared workspace.Prepared
		plan     launch.Plan
		want     string
	}{
		{"", script, launch.Plan{}, "*project.Copy *wrapper.Launch"},
		{site + inPlace, claimed, launch.Plan{}, "*ownerdir.Workspace *wrapper.Launch"},
		{site + jobScript, script, slurm, "*project.Copy *jobscript.Launch"},
		{site + inPlace + jobScript, claimed, slurm, "*ownerdir.Workspace *jobscript.Launch"},
	} {
		j := jobtest.New(t)
		workspacetest.Script(t, j, "true", c.text)
		loaded, resumed := New(j, nil, nil), New(j, nil, nil)
		loaded.Resume(workspace.Prepared{}, launch.Plan{}) // says nothing, like the record of an older agent
		if _, err := loaded.Load(t.Context()); err != nil {
			t.Fatal(err)
		}
		resumed.Resume(c.prepared, c.plan)

		for _, s := range []*Steps{loaded, resumed} {
			if got := fmt.Sprintf("%T %T", s.Workspace(), s.Launch()); got != c.want {
				t.Errorf("%q: got %s, want %s", c.text, got, c.want)
			}
		}
	}
}
