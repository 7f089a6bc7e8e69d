// Lint rules for the JavaScript in worker-wasm/ and dev/. Paths are relative to the repository.
import js from '@eslint/js';
import { defineConfig, globalIgnores } from 'eslint/config';
import globals from 'globals';

// Scripts that are older than these rules. Do not add to this list.
const UNCHECKED = [
  'dev/e2e/tests/e2e/contract_client.mjs',
  'dev/e2e/tests/e2e/webcrypto.js',
  'dev/fuzz/tests/modules.mjs',
  'worker-wasm/languages/python/prepare.mjs',
  'worker-wasm/languages/python/run.js',
  'worker-wasm/languages/python/start.js',
  'worker-wasm/languages/wasm/memory.js',
  'worker-wasm/languages/wasm/run.js',
  'worker-wasm/pages/detour.js',
  'worker-wasm/pages/floor.js',
  'worker-wasm/pages/unpack.js',
  'worker-wasm/pages/worker-page.js',
  'worker-wasm/pages/worker-runtime.js',
  'worker-wasm/sandbox/broker.js',
  'worker-wasm/sandbox/self-check.js',
  'worker-wasm/sandbox/trampoline/boundary/guards.js',
  'worker-wasm/sandbox/trampoline/boundary/primordials.js',
  'worker-wasm/sandbox/trampoline/boundary/self-test.js',
  'worker-wasm/sandbox/trampoline/boundary/start.js',
  'worker-wasm/sandbox/trampoline/environment/clock.js',
  'worker-wasm/sandbox/trampoline/environment/console.js',
  'worker-wasm/sandbox/trampoline/environment/random.js',
  'worker-wasm/sandbox/trampoline/shards/compile.js',
  'worker-wasm/sandbox/trampoline/shards/languages.js',
  'worker-wasm/sandbox/trampoline/shards/outcomes.js',
  'worker-wasm/sandbox/trampoline/shards/replies.js',
  'worker-wasm/sandbox/trampoline/shards/shard.js',
  'worker-wasm/sandbox/trampoline/shards/work.js',
  'worker-wasm/sandbox/trampoline/values/errors.js',
  'worker-wasm/sandbox/trampoline/values/look.js',
  'worker-wasm/sandbox/trampoline/values/text.js',
  'worker-wasm/sandbox/trampoline/values/values.js',
];

export default defineConfig(
  // The cases are job code that is broken or hostile on purpose.
  globalIgnores([...UNCHECKED, 'dev/e2e/cases']),
  js.configs.recommended,
  { files: ['**/*.mjs'], languageOptions: { globals: globals.node } },
  { files: ['**/*.js'], languageOptions: { globals: { ...globals.browser, ...globals.worker } } },
  {
    // The scripts of each directory are concatenated into one scope, so `npm run types` finds undefined names.
    files: ['worker-wasm/languages/**/*.js', 'clients/python/src/**/*.js'],
    languageOptions: { sourceType: 'script' },
    rules: {
      'no-undef': 'off',
      'no-redeclare': ['error', { builtinGlobals: false }],
      'no-unused-vars': ['error', { vars: 'local' }],
    },
  },
);
