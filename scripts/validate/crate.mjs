// Validates unpacked RO-Crates: node crate.mjs DIR...
//
// It checks each crate with the package ro-crate and with the SHACL shapes of CRS4's rocrate-validator. These are the
// requirements of RO-Crate 1.1 and Process Run Crate, and the recommendations of the latter. It prints one problem on each
// line; the exit status is then 1. It uses no network: CONSORT_SCHEMAS names the directory with the shapes and the
// context of RO-Crate.
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, readdirSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createRequire } from 'node:module'
import { Parser, Store } from 'n3'
import SHACLValidator from 'rdf-validate-shacl'

const here = dirname(fileURLToPath(import.meta.url))
const schemas = process.env.CONSORT_SCHEMAS
if (!schemas) throw new Error('CONSORT_SCHEMAS is not set; see docs/developers/testing.md')
const contexts = {
  'https://w3id.org/ro/crate/1.1/context': join(schemas, 'ro-crate-1.1-context.jsonld'),
  'https://w3id.org/ro/terms/workflow-run/context': join(here, 'workflow-run-context.jsonld'),
}

// The package ro-crate reads the global fetch when it is loaded, so replace it before.
globalThis.fetch = async (url) => {
  const file = contexts[url]
  if (!file) throw new Error(`${url} has no local copy`)
  return { ok: true, json: async () => JSON.parse(readFileSync(file, 'utf8')) }
}
const { Validator } = createRequire(import.meta.url)('ro-crate')

/** Returns all paths in a directory. Those of directories end in a slash. */
function listFiles(dir, prefix = '') {
  return readdirSync(join(dir, prefix)).sort().flatMap((name) => {
    const path = prefix + name
    return statSync(join(dir, path)).isDirectory() ? [path + '/', ...listFiles(dir, path + '/')] : [path]
  })
}

/** Returns the problems that the package ro-crate finds. */
async function checkWithLibrary(dir, text) {
  const validator = new Validator()
  validator.parseJSON(text)
  await validator.crate?.resolveContext()
  if (!await validator.validate()) return validator.results.filter((r) => r.status !== 'success').map(describe)
  const ids = new Map(JSON.parse(text)['@graph'].map((e) => [decoded(e['@id']), e['@id']]))
  const files = {}
  for (const path of listFiles(dir)) {
    if (path !== 'ro-crate-metadata.json') files[ids.get(path) ?? path] = { exists: true, isDir: path.endsWith('/') }
  }
  validator.checkFiles(files)
  const inside = (r) => r.id !== 'validCrateDataEntityInCrateDir' || !files[r.entity].isDir
  return validator.results.filter((r) => r.status !== 'success' && inside(r)).map(describe)
}

const describe = (r) => `ro-crate: ${r.status}: ${r.message}${r.entity ? ` (${r.entity})` : ''}`

function decoded(id) {
  try {
    return decodeURIComponent(id)
  } catch {
    return id
  }
}

/** Returns data and shapes in the form that rdf-validate-shacl supports. See expand.py. */
function expand(dirs) {
  const args = [join(here, 'expand.py'), ...dirs.map(metadataOf)]
  const out = execFileSync('/usr/bin/python3', args, { encoding: 'utf8', maxBuffer: 1 << 30 })
  return out.trim().split('\n').filter(Boolean).map((line) => JSON.parse(line))
}

/** Returns the violations of the shapes. */
async function checkWithShapes(expanded) {
  const parse = (text) => new Store(new Parser({ format: 'N-Triples' }).parse(text))
  const [data, shapes] = [expanded.data, expanded.shapes].map(parse)
  const report = await new SHACLValidator(shapes).validate(data)
  const describe = (r) => {
    const message = r.message.map((m) => m.value).join('; ') || r.sourceShape?.value
    return `${r.focusNode?.value} ${r.path?.value ?? ''}: ${message}`
  }
  return [...expanded.violations, ...report.results.map(describe)].map((s) => `shacl: ${s}`)
}

/** Returns why the metadata of a crate cannot be read, or an empty string. */
function unreadable(dir) {
  if (!existsSync(metadataOf(dir))) return 'no ro-crate-metadata.json'
  try {
    JSON.parse(readFileSync(metadataOf(dir), 'utf8'))
    return ''
  } catch (error) {
    return `ro-crate-metadata.json is not JSON: ${error.message}`
  }
}

const metadataOf = (dir) => join(dir, 'ro-crate-metadata.json')

const dirs = process.argv.slice(2)
const crates = dirs.filter((dir) => !unreadable(dir))
const problems = dirs.filter(unreadable).map((dir) => `${dir}: ${unreadable(dir)}`)
const expanded = expand(crates)
for (const [i, dir] of crates.entries()) {
  const text = readFileSync(metadataOf(dir), 'utf8')
  const found = [...await checkWithLibrary(dir, text), ...await checkWithShapes(expanded[i])]
  problems.push(...found.map((p) => `${dir}: ${p.replace(/\s+/g, ' ')}`))
}
for (const p of problems) console.log(p)
process.exit(problems.length || !dirs.length ? 1 : 0)
