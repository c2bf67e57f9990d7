package solve

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

// This file fits the lock of a script to the nodes that run it: their C library, and their GPUs.

// oldestGlibc is the least that conda-forge and manylinux2014 need, by its second number.
const oldestGlibc = 17

var glibcDependency = lazyregexp.New(`^__glibc >=2\.(\d+)`)

// noteGlibc remembers which C library a conda package needs.
func (p *Project) noteGlibc(file string, depends []string) {
	for _, text := range depends {
		if m := glibcDependency.FindStringSubmatch(text); m != nil {
			minor, _ := strconv.Atoi(m[1])
			p.setGlibc(file, minor)
		}
	}
}

func (p *Project) setGlibc(file string, minor int) {
	if p.glibcOf == nil {
		p.glibcOf = map[string]int{}
	}
	p.glibcOf[file] = minor
}

// neededGlibc returns the oldest C library on which the files of an environment work.
func (p *Project) neededGlibc(e *packages.Environment) string {
	target := pythonOf(e)
	needed := oldestGlibc
	for _, pkg := range e.Packages {
		needed = max(needed, p.glibcOf[pkg.File], glibcOfWheel(pkg.File, target))
		if strings.HasPrefix(pkg.Name, "sysroot_") { // compilers link against this version
			var minor int
			_, _ = fmt.Sscanf(pkg.Version, "2.%d", &minor)
			needed = max(needed, minor)
		}
	}

	for needed < target.glibc && knownToUV(needed) < needed { // a reader must find the same wheels again
		needed++
	}
	return fmt.Sprint("2.", min(needed, target.glibc))
}

// glibcOfWheel returns 0 for other files. A wheel that states nothing is taken to need the target's version.
func glibcOfWheel(file string, target python) int {
	if target.rank(file) == 0 {
		return 0
	}
	if strings.HasSuffix(file, "-linux_"+target.machine+".whl") {
		return target.glibc
	}
	older := target
	for older.glibc = oldestGlibc; older.rank(file) == 0; {
		older.glibc++
	}
	return older.glibc
}

// knownToUV returns the nearest older glibc for which uv can choose wheels.
func knownToUV(glibc int) int {
	switch {
	case glibc < 28:
		return oldestGlibc
	case glibc < 31:
		return 28
	}
	return min(glibc, 40)
}

// cudaFor returns the CUDA version for which conda solves, or "" for builds without CUDA.
func (p *Project) cudaFor(e *packages.Environment) string {
	if i := slices.IndexFunc(e.Packages, func(pkg packages.Package) bool { return pkg.Name == "cuda-version" }); i >= 0 {
		return e.Packages[i].Version // the files of a finished lock are being fetched
	}
	return cmp.Or(p.Bundle.Definition.Packages.CUDA, p.CUDA)
}

var ofCUDA = lazyregexp.New(`(?i)cuda|^nvidia|^cupy|\+cu\d`)

// withoutCUDA returns the packages that could use a GPU in another build. It is nil if the lock has any CUDA.
func withoutCUDA(lock *packages.Lock) (forCPU []string) {
	for _, pkg := range lock.All() {
		if pkg.Kind == packages.Image || ofCUDA.MatchString(pkg.Name+" "+pkg.Version+" "+pkg.Build) {
			return nil
		}
		if strings.HasPrefix(pkg.Build, "cpu") || strings.HasSuffix(pkg.Version, "+cpu") || pkg.Name == "jaxlib" {
			forCPU = append(forCPU, pkg.Name)
		}
	}
	return forCPU
}

// warnIfNoCUDA does not refuse, because the job gets what its list asks for, and another program may use the GPU.
func (p *Project) warnIfNoCUDA() {
	if forCPU := withoutCUDA(p.Bundle.Definition.Lock); p.CUDA != "" && forCPU != nil {
		p.warnf("Warning: the job asks for GPUs, but gets %s without CUDA. Name the CUDA variant in the dependency "+
			"list, such as jax[cuda12], or set CONDA_OVERRIDE_CUDA to the version of the site's driver and add "+
			"--update-packages.", strings.Join(forCPU, ", "))
	}
}
