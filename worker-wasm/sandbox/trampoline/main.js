// @ts-check
// The top of the layers above the boundary. They are evaluated once the executor is hardened, and before any job arrives.

import { define, G, hasImportGuard, listenForWork } from './boundary/api.js';
import { installBlockedCalls } from './environment/blocked-calls.js';
import { freshConsole } from './environment/console.js';
import { muteStrayErrors } from './shards/stray-errors.js';
import { receive } from './shards/work.js';

muteStrayErrors();
define(G, 'console', freshConsole(), true);
if (hasImportGuard) installBlockedCalls();
listenForWork(receive);
