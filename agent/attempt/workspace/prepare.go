package workspace

import (
	"context"
	"path/filepath"
	"slices"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/observe"
	"consort/agent/jobfile"
	"consort/agent/policy"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// Empty is a new working directory, with the values of the job's parameters.
type Empty struct {
	OnDisk
	Bundle     *definition.Bundle
	Permission *job.Permission
	Given      definition.ArgvContext // with secrets
	Facts      siteapi.Facts          // what provenance stores about the preparation
	Caches     string                 // see batch.Spec
}

// Filled is a working directory with the job's inputs. Its packages are installed.
type Filled struct {
	*Empty
	Inputs   *inputs.Placed
	CacheDir string // see batch.Spec
}

// Described is a working directory with all given files, and the way to start the code.
type Described struct {
	*Filled
	Env []string // all variables of the code

	// These are only for scripts.
	StartDir  string   // absolute
	SubmitDir string   // in which the owner would have called sbatch
	Exports   string   // shell commands, each followed by "&&", that set the last variables in StartDir
	Enter     []string // starts the command that follows it in StartDir, with Exports
}

// Ready is a workspace whose given files have their times. When the files of earlier work are restored, a launch turns it
// into a batch job.
type Ready struct {
	*Described
	// Interrupted is what the attempt has read whose files this one continues with. It is nil for a fresh start.
	Interrupted *observe.Report
}

// Create empties the attempt's directory, and makes a working directory at the path nest below work/. The values of
// secret parameters are fetched each time, and must pass checkSecrets, which may be nil.
func Create(
	ctx context.Context, j *job.Job, b *definition.Bundle, site *job.Permission,
	nest string, checkSecrets func([]siteapi.Parameter) error,
) (*Empty, error) {
	e := &Empty{OnDisk: OnDisk{Job: j}, Bundle: b, Permission: site}
	e.Prepared = Prepared{Nest: nest, Rule: site.Rule, MaxOutput: site.MaxOutput, StayRoom: site.StayRoom}
	e.Caches = e.findCaches(site.Cache)
	if ids.IsPersonal(j.Site) {
		e.Facts.Files = &siteapi.AttemptFiles{KeptIn: e.Work()}
	}
	if err := e.createFolder(); err != nil {
		return nil, job.PreparationFailure(err)
	}

	parameters, err := e.parametersWithSecrets(ctx, checkSecrets)
	if err != nil {
		return nil, err
	}
	e.Given, err = j.Values(b.Definition, parameters, true)
	return e, err
}

func (e *Empty) createFolder() error {
	if err := e.Dir.Create(); err != nil || e.Nest == "" {
		return err
	}
	work, err := jobfile.CreateFolder(string(e.Dir), e.Work())
	if err != nil {
		return err
	}
	return work.Close()
}

func (e *Empty) parametersWithSecrets(ctx context.Context, check func([]siteapi.Parameter) error) ([]siteapi.Parameter, error) {
	isSecret := func(p siteapi.Parameter) bool { return p.Secret }
	if !slices.ContainsFunc(e.Lease.Parameters, isSecret) {
		return e.Lease.Parameters, nil
	}
	secrets, err := e.Client.Secrets(ctx, e.Ref())
	if job.IsRefusal(err) {
		return nil, job.Failf(definition.ClassTransfer,
			"the coordinators refused to send the job's secret parameters to site %s: %v", e.Site, err)
	}
	if err == nil && check != nil {
		err = check(secrets)
	}
	return append(slices.DeleteFunc(slices.Clone(e.Lease.Parameters), isSecret), secrets...), err
}

// Fill provides packages, inputs and the cache folder, and then decides how long the code may run.
func (e *Empty) Fill(ctx context.Context, stager *inputs.Stager) (*Filled, error) {
	d, site := e.Bundle.Definition, e.Permission
	for _, doubt := range d.Doubts(e.Given.Values) {
		e.Notes.Add("parameter %v", doubt)
	}

	f := &Filled{Empty: e}
	err := e.Slot.Share(ctx, func() (err error) {
		if err := e.providePackages(ctx, d, site); err != nil {
			return err
		}
		f.Inputs, err = stager.Place(ctx, e.Bundle, site, e.Work())
		return err
	})
	if err != nil {
		return nil, err
	}
	f.Given.Inputs, f.Facts.Transfers = f.Inputs.Paths, f.Inputs.Transfers
	f.Endings, f.InputListSize, f.Linked = f.Inputs.Endings, f.Inputs.ListSize, f.Inputs.Linked
	f.Image, f.Facts.Image, f.Facts.Software = site.Setup.Image(), site.Image, site.Software

	site.Setup.Mount(f.Inputs.DataFolders)
	if d.Reproduction != nil { // its owner's other jobs trust what is in the cache
		site.Cache = policy.Cache{}
	}
	f.CacheDir = e.provideCache(site)
	f.Part, err = e.planPart(d, site)
	return f, err
}

// Describe writes the configuration, the parameters and the secrets, and makes the command line and the variables. With
// nil, there is no file of secrets.
func (f *Filled) Describe(secrets []byte) (_ *Described, err error) {
	d := f.Bundle.Definition
	if f.Argv, err = d.Argv(f.Given); err != nil {
		return nil, job.Failf(definition.ClassUser, "%v", err)
	}
	if f.Facts.Configs, err = f.writeConfigs(f.Bundle, f.Given); err != nil {
		return nil, err
	}

	params, err := d.ParamsJSON(f.Given.Values)
	if err != nil {
		return nil, err
	}
	err = f.Dir.WriteBeforeStart(f.Dir.MetaFile(jobdir.ParamsFile), params)
	if err == nil && secrets != nil {
		err = f.Dir.Write(f.Dir.MetaFile(jobdir.SecretsFile), secrets)
	}
	if err != nil {
		return nil, job.PreparationFailure(err)
	}

	env, err := f.environment(d, f.Given, f.Permission, secrets != nil)
	return &Described{Filled: f, Env: env}, err
}

// writeConfigs writes the configuration files, and returns what provenance stores about them.
func (f *Filled) writeConfigs(bundle *definition.Bundle, given definition.ArgvContext) ([]siteapi.Config, error) {
	var configs []siteapi.Config
	for _, c := range bundle.Definition.Config {
		template := bundle.File(c.Template)
		if template == nil {
			return nil, job.Failf(definition.ClassDefinition, "the template %s is not among the definition's files", c.Template)
		}
		text, err := bundle.Definition.RenderConfig(c, template.Data, given)
		if err != nil {
			return nil, job.Failf(definition.ClassUser, "%v", err)
		}
		if err := f.Dir.WriteNew(filepath.Join(f.Work(), c.File), text, 0o600); err != nil {
			return nil, job.PreparationFailure(err)
		}
		configs = append(configs, siteapi.Config{Name: c.File, SHA256: filelist.Hash(text), Size: int64(len(text))})
	}
	return configs[:min(len(configs), siteapi.MaxConfigs)], nil
}
