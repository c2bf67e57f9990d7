package cli

import (
	"context"
	"os"

	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/userapi"
)

func (r *scriptRun) addVariableFlags() {
	flags := r.cmd.Flags()
	flags.StringArrayVar(&r.asked.Env, "env", nil, "set an environment variable, `NAME[=VALUE]`; NAME alone "+
		"passes your current value; repeatable")
	flags.StringArrayVar(&r.asked.SecretNames, "secret", nil, "pass your variable `NAME` to the job as a secret, "+
		"whose value is not shown in the job's provenance or on its page; repeatable")
	r.asked.LookupEnv = os.LookupEnv
}

// addSecrets adds the signed secrets to the values of the job or the sweep.
func (r *scriptRun) addSecrets(ctx context.Context) error {
	fields, err := r.SignSecrets(ctx, r.project.Bundle, r.script.SecretValues)
	if len(fields) > 0 && r.flags.reuse {
		r.notify("Warning: --reuse has no effect, because a job with a secret is never reused.")
	}
	r.job.Fields = append(r.job.Fields, fields...)
	return err
}

// SignSecrets returns the secret parameters of a script. The keys of values are the names of variables.
func (r *scriptServer) SignSecrets(ctx context.Context, b *definition.Bundle, values map[string]string) ([]userapi.Field, error) {
	if b.Definition.Script == nil || len(b.Definition.Script.Secrets) == 0 {
		return nil, nil
	}
	scope, err := r.scopeOf(ctx, b.Digest)
	if err != nil {
		return nil, err
	}

	var fields []userapi.Field
	for parameter, name := range b.Definition.Script.Secrets {
		fields = append(fields, userapi.Field{Name: parameter, Value: script.SignSecret(r.key, scope, name, values[name]).Text()})
	}
	return fields, nil
}
