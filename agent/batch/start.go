package batch

import (
	"regexp"
	"slices"
)

// shellVariable matches the variables that a shell does not pass on as they were assigned.
var shellVariable = regexp.MustCompile(`^(_|BASH\w*|SHELLOPTS|SHLVL|E?UID|PPID|GROUPS|OPTIND|S?RANDOM|` +
	`(EPOCH)?SECONDS|EPOCHREALTIME|LINENO|HISTCMD|FUNCNAME|DIRSTACK)=`)

// startScript returns the wrapper's command that starts the code with exactly its variables. That needs env, unless the
// wrapper knows all of its own variables, and the code is run by the same shell, which is certain to start.
func (p Program) startScript(environment string) string {
	command := p.command()
	variables := environment + ` "$mark" "$@"`
	if p.HasLocalEnvironment && p.RunLimit == 0 && command[0] == "/bin/sh" &&
		!slices.ContainsFunc(p.Env, shellVariable.MatchString) {
		// Unlike other shells, bash does not ignore INT and QUIT after exec in a subshell in the background.
		return "(trap '' INT QUIT; unset PATH PWD OLDPWD SHLVL; export" + variables + "; exec" + quoteAll(command) + ")"
	}
	return p.newSession() + "env -i --" + variables + quoteAll(command)
}
