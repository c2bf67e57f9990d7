#include <Python.h>

static PyModuleDef module = {PyModuleDef_HEAD_INIT, "_c"};

PyMODINIT_FUNC PyInit__c(void) {
    PyObject *m = PyModule_Create(&module);
    PyModule_AddIntConstant(m, "answer", 42);
    return m;
}
