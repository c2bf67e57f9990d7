package testenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Channels has the conda channel and the wheels that scripts/sites/channel-install copies.
const Channels = "/opt/consort-tests/channels"

// ChannelVariables returns the environment of an author who has only these packages, and whose caches are in dir.
func ChannelVariables(dir string) []string {
	program, _ := exec.LookPath("micromamba")
	return []string{
		"MAMBA_EXE=" + program, "MAMBA_CHANNEL_ALIAS=file://" + Channels, "CONDA_CHANNELS=conda-forge",
		"MAMBA_ROOT_PREFIX=" + dir + "/mamba", "XDG_CACHE_HOME=" + dir,
		"PIP_NO_INDEX=1", "PIP_FIND_LINKS=" + Channels + "/wheels",
	}
}

// NeedChannel returns ChannelVariables with new caches.
func NeedChannel(t testing.TB) []string {
	t.Helper()
	Need(t, "micromamba")
	if _, err := os.Stat(Channels + "/complete"); err != nil {
		Skip(t, "needs the packages of scripts/sites/channel-install")
	}
	dir := t.TempDir()
	t.Cleanup(func() { // environments are read-only, in all folders of the test
		_ = exec.Command("chmod", "-R", "u+w", filepath.Dir(dir)).Run()
	})
	return ChannelVariables(dir)
}

// ProjectTools is the directory in which .ci/install puts uv and pixi.
const ProjectTools = "/opt/consort-tests/projects/bin"

// NeedProjectTools returns ProjectTools.
func NeedProjectTools(t testing.TB) string {
	t.Helper()
	Need(t, ProjectTools+"/uv", ProjectTools+"/pixi")
	return ProjectTools
}
