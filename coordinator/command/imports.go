package command

// MaxImportedPart is the greatest number of files in one ImportedPart.
const MaxImportedPart = 100

// MaxFormerAliases is the greatest number of aliases of one ImportedJob.
const MaxFormerAliases = 200
