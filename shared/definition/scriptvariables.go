package definition

import (
	"errors"
	"strings"
)

// CheckVariableName returns why a definition cannot set an environment variable. The text follows the name.
func CheckVariableName(name string) error {
	switch {
	case !envPattern.MatchString(name):
		return errors.New("is not a valid name of an environment variable")
	case name == "PATH" || strings.HasPrefix(name, "CONSORT_"):
		return errors.New("is set by the agent; reserved names: PATH, CONSORT_*")
	}
	return nil
}

// SecretVariable returns the environment variable in which a script receives a secret parameter, or "".
func (d *Definition) SecretVariable(parameter string) string {
	if d.Script == nil {
		return ""
	}
	return d.Script.Secrets[parameter]
}

// Texts returns the arguments and the values of the variables, with their placeholders.
func (r *Run) Texts() (texts []string) {
	for _, e := range r.Command {
		texts = append(texts, e.List...)
	}
	for _, name := range sortedKeys(r.Environment) {
		texts = append(texts, r.Environment[name])
	}
	return texts
}

func (l *lint) checkScriptVariables(d *Definition) {
	l.checkLength("script.python_path", len(d.Script.PythonPath))
	for _, dir := range d.Script.PythonPath {
		if dir == "" || strings.ContainsAny(dir, ":\x00") {
			l.add("script.python_path", `%q must be a path without ":"`, clip(dir))
		}
	}

	for _, name := range sortedKeys(d.Script.Secrets) {
		if p := d.Parameter(name); p == nil || p.Name != name || !p.Secret {
			l.add("script.secrets", "%q is not a secret parameter", clip(name))
		}
		if err := CheckVariableName(d.SecretVariable(name)); err != nil {
			l.add("script.secrets", "%q %v", clip(d.SecretVariable(name)), err)
		}
	}
}
