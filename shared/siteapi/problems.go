package siteapi

// Texts of agents by which the coordinators recognise a problem. Agents of all releases send them, so they stay.
const (
	// ProblemDrained is the start of PollRequest.Problem after "consort-agent drain".
	ProblemDrained = "the administrator has drained the site"
	// ProblemDiskFull is PollRequest.Problem while a disk has too little room for jobs.
	ProblemDiskFull = "its disk is nearly full"
	// AboutSize is the start of FailRequest.Message if a job is over a limit of the batch system.
	AboutSize = "size of the job: "
	// TooLargeHere is in FailRequest.Message if an input is too large when it is unpacked.
	TooLargeHere = "too large for this site"
	// ProblemWorkFolder is the start of PollRequest.Problem while the work folder hangs or fails. Its path follows.
	ProblemWorkFolder = "its work folder"
)

// SoftwareFailure returns the start of FailRequest.Message if a module, environment or container did not start.
func SoftwareFailure(site string) string { return "site " + site + " could not provide the software" }
