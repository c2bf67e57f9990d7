package project

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"consort/agent/attempt/job"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/shellword"
	"consort/shared/siteapi"
)

// defineEntry defines a shell function that prints a path for PYTHONPATH. That list cannot escape a colon, so such a
// path is replaced by a link in the job's temporary directory.
const defineEntry = `consort_entry() { case $1 in ` +
	`*:*) d=$(mktemp -d) && ln -s "$1" "$d/entry" && printf %s "$d/entry";; *) printf %s "$1";; esac; } && `

// exportVariables returns shell commands, each followed by "&&", that set the last variables of a script. They run in
// the script's directory, after the site's modules and inside the container. So no command line has a secret.
func exportVariables(s *definition.Script) (commands string) {
	var entries []string
	for _, dir := range s.PythonPath {
		if path.IsAbs(dir) {
			entries = append(entries, shellword.Quote(dir))
		} else {
			entries = append(entries, `$(consort_entry "$PWD"`+shellword.Quote("/"+dir)+")")
		}
	}
	if entries != nil {
		commands = defineEntry + "PYTHONPATH=" + strings.Join(entries, ":") + `${PYTHONPATH:+:$PYTHONPATH} && export PYTHONPATH && `
	}

	if len(s.Secrets) > 0 {
		commands += `. "$CONSORT_SECRETS" && unset CONSORT_SECRETS && `
	}
	return commands
}

// checkSecrets refuses the secrets of a script unless they are exactly those that its owner has signed.
func checkSecrets(d *definition.Definition, scope script.Scope, sent []siteapi.Parameter) error {
	for parameter, variable := range d.Script.Secrets {
		isSigned := func(p siteapi.Parameter) bool {
			secret, ok := script.ParseSecret(p.Values)
			return ok && p.Name == parameter && secret.IsSigned(d.Key, scope, variable)
		}
		if !slices.ContainsFunc(sent, isSigned) {
			return job.Failf(definition.ClassDefinition, "the secret %s is not signed for this version of the script; %s",
				variable, script.SecretAdvice)
		}
	}
	if len(sent) != len(d.Script.Secrets) {
		return job.Failf(definition.ClassDefinition, "the job has secrets that the script's owner has not signed; "+
			"submit it again with consort run")
	}
	return nil
}

// secretsText returns the content of the file of secrets, or nil. The shell of exportVariables reads it.
func secretsText(s *definition.Script, values definition.Values) (text []byte) {
	for parameter, variable := range s.Secrets {
		given, _ := values.Get(parameter)
		if secret, ok := script.ParseSecret(given); ok {
			text = fmt.Appendf(text, "export %s=%s\n", variable, shellword.Quote(secret.Value))
		}
	}
	return text
}
