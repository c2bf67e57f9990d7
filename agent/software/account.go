package software

import (
	"os"
	"slices"
	"strings"

	"consort/agent/login"
	"consort/shared/definition"
)

// UseAccount gives a script the functions of its owner's login, and the modules and the environment that it asks for.
func (s *Setup) UseAccount(e *login.Environment, own *definition.ScriptSite) {
	steps := []string{}
	if own.Slurm == nil { // otherwise sbatch passes the login on
		steps = loginSteps(e, own)
	}
	if own.Slurm == nil || len(own.Modules) > 0 || cannotExportModule(e) {
		steps = append(steps, "offer", s.modulesInit)
	}
	for _, name := range own.Modules {
		steps = append(steps, "load", name)
	}

	prefix := e.Conda(own.Conda)
	switch _, noVenv := os.Stat(prefix + "/pyvenv.cfg"); {
	case own.Conda == "":
	case prefix == "":
		steps = append(steps, "find", own.Conda)
	case noVenv == nil:
		steps = append(steps, "venv", prefix)
	default:
		steps = append(steps, condaSteps(prefix)...)
	}
	s.account = steps
}

// cannotExportModule reports whether the login shell keeps its command module from scripts, as csh and zsh do.
func cannotExportModule(e *login.Environment) bool {
	isModule := func(f string) bool { return strings.HasPrefix(f, "module ") }
	return !strings.HasSuffix(e.Variables["SHELL"], "bash") && !slices.ContainsFunc(e.Functions, isModule)
}

func loginSteps(e *login.Environment, own *definition.ScriptSite) []string {
	steps := []string{"umask", e.Umask, "raise", "s" + e.Stack, "raise", "n" + e.OpenFiles}
	if own.ExportNone { // for srun
		steps = append(steps, "set", "SLURM_EXPORT_ENV=NONE")
	}
	for _, f := range e.Functions {
		steps = append(steps, "define", f)
	}
	return steps
}

// HasAccount reports whether UseAccount was called.
func (s Setup) HasAccount() bool { return s.account != nil }

// Shell returns the shell for the steps before a code. Only bash passes functions on.
func (s Setup) Shell() string {
	if s.HasAccount() && s.container.Container == "" {
		return "/bin/bash"
	}
	return "/bin/sh"
}
