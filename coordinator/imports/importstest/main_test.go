package importstest

import (
	"testing"

	"consort/shared/testenv"
)

func TestMain(m *testing.M) {
	testenv.SlowPackage()
	testenv.MainInMemory(m).Run()
}
