package lists

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"consort/shared/shellword"
)

// task is an entry of "pixi task list --json".
type task struct {
	Name, Cmd, Cwd string
	Env            map[string]string
	Args           []any
	Environment    string `json:"default_environment"`
	After          []struct {
		Name        string `json:"task_name"`
		Environment string
	} `json:"depends_on"`
}

// startTask returns a shell command for a task of pixi. Any other word is a program.
func (p *Project) startTask(ctx context.Context, manifest, word string) ([]string, error) {
	out, err := p.pixi(ctx, manifest, "task", "list", "--json")
	if err != nil {
		return nil, err
	}
	var environments []struct {
		Environment string
		Features    []struct{ Tasks []task }
	}
	if err := json.Unmarshal(out, &environments); err != nil {
		return nil, fmt.Errorf("read the tasks of pixi: %w", err)
	}

	s := taskScript{tasks: map[string]task{}, isAdded: map[string]bool{}}
	s.environment = append(p.Launcher.values("--environment"), "default")[0]
	isTask := false
	for _, e := range environments {
		for _, feature := range slices.Backward(e.Features) { // the first feature wins
			for _, t := range feature.Tasks {
				isTask = isTask || t.Name == word
				if e.Environment == s.environment {
					s.tasks[t.Name] = t
				}
			}
		}
	}
	if !isTask {
		return []string{word}, nil
	}

	s.steps = []string{`export INIT_CWD="$PWD"`, "cd " + shellword.Quote(path.Dir(manifest)), `export PIXI_PROJECT_ROOT="$PWD"`}
	err = s.add(word, "", ` "$@"`)
	return []string{"bash", "-c", strings.Join(s.steps, " && "), word}, err
}

type taskScript struct {
	environment string
	tasks       map[string]task
	isAdded     map[string]bool
	steps       []string
}

// add adds a task after the tasks that it depends on.
func (s *taskScript) add(name, environment, arguments string) error {
	t, isKnown := s.tasks[name]
	isOther := func(e string) bool { return e != "" && e != s.environment }
	switch {
	case s.isAdded[name]:
		return nil
	case !isKnown || isOther(environment) || isOther(t.Environment):
		return fmt.Errorf("the task %s needs another environment; choose one with: pixi run -e NAME %[1]s", name)
	case len(t.Args) > 0 || strings.Contains(t.Cmd, "{{"):
		return fmt.Errorf("the task %s is a template, which is not supported; write the task's command itself "+
			"after pixi run", name)
	}

	s.isAdded[name] = true
	for _, earlier := range t.After {
		if err := s.add(earlier.Name, earlier.Environment, ""); err != nil {
			return err
		}
	}
	if t.Cmd == "" {
		return nil
	}

	step := "cd " + shellword.Quote(path.Clean(t.Cwd))
	for _, variable := range slices.Sorted(maps.Keys(t.Env)) {
		step += " && export " + variable + `="` + t.Env[variable] + `"` // pixi lets the shell expand the value
	}
	s.steps = append(s.steps, "("+step+" && "+strings.TrimSpace(t.Cmd)+arguments+")")
	return nil
}
