package main

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// levelRules say which sources may name a feature level, apart from the newest one.
var levelRules = []struct {
	pattern *regexp.Regexp
	allowed []string // beginnings of paths
	reason  string
}{
	{
		regexp.MustCompile(`\bLevel(First|(First|Second|Third|Fourth|Fifth)Release)\b`),
		[]string{"coordinator/state/", "coordinator/command/", "coordinator/housekeeping/migrate.go"},
		"only the replay of logs and the migration meet a level below the floor",
	},
	{
		regexp.MustCompile(`\.LevelFloor\b`),
		[]string{
			"coordinator/cluster/level.go", "coordinator/cluster/problems.go", "coordinator/sites/floor.go",
			"coordinator/definitions/definitions.go",
		},
		"the floor is checked in one place for nodes and one for agents; all other code relies on it",
	},
	{
		regexp.MustCompile(`Level(\(\))? *([<>]=?|[=!]=) *1[0-9]\b|feature level [0-9]`),
		nil,
		"a number hides a level from the other rules; a command above the cluster's level gets the generic refusal",
	},
}

func TestOldLevelsStayInTheState(t *testing.T) {
	sources := os.DirFS(repository)
	for _, top := range []string{"agent", "cmd", "coordinator", "scripts", "shared"} {
		err := fs.WalkDir(sources, top, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(sources, path)
			for _, problem := range levelProblems(path, string(text)) {
				t.Error(problem)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func levelProblems(path, text string) (problems []string) {
	for line := range strings.Lines(text) {
		code, _, _ := strings.Cut(line, "// ")
		if !strings.Contains(code, "evel") { // most lines, which the patterns would search slowly
			continue
		}
		for _, rule := range levelRules {
			isAllowed := slices.ContainsFunc(rule.allowed, func(start string) bool { return strings.HasPrefix(path, start) })
			if found := rule.pattern.FindString(code); found != "" && !isAllowed {
				problems = append(problems, path+" must not have "+found+": "+rule.reason)
			}
		}
	}
	return problems
}

func TestLevelRulesFindChecks(t *testing.T) {
	for _, line := range []string{
		"if s.cfg.State.Level() < command.LevelFourthRelease {",
		"if status.Level < definition.LevelFloor {",
		"if v.Level() >= 13 {",
		`return errors.New("this needs feature level 13")`,
	} {
		if len(levelProblems("coordinator/jobs/create.go", line)) != 1 {
			t.Errorf("want one problem with the line %q", line)
		}
	}
}
