package script

// CatchingDirs are empty directories above a job's copy of the project. Scripts write to paths such as ../../figures,
// which would otherwise land among the files of the agent and of other jobs.
const CatchingDirs = "_/_/_/_/_/_/_"

// UnnamedDir stands in for a script's Place. No project may have this name: ../work would otherwise lead back to the
// script's own files.
const UnnamedDir = "consort-work"
