package command

// MaxImportedPart is the greatest number of files in one ImportedPart.
const MaxImportedPart = 100
