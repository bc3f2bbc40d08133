/** The thread that owns the SQLite file, and the only one that waits for its disk. */
import { parentPort } from 'node:worker_threads';
import type { ThreadRequest } from './protocol.ts';
import { serveSqliteFile } from './sqlite-file.ts';

const port = parentPort;
if (port === null) throw new Error('The SQLite thread must be started as a worker');
const answer = serveSqliteFile();
port.on('message', (request: ThreadRequest) => port.postMessage(answer(request)));
