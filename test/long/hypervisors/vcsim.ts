/** govmomi's ESXi simulator, behind a proxy that adds the ESXi behavior that libvirt needs. */

import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { createServer, request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { until } from '#common/testing/until';
import { freePortBase } from '../../support/cloud.ts';
import { installGoProgram } from '../../support/programs.ts';

/** The types of array elements, and the mount path of a datastore. */
function completed(soap: string): string {
  let result = soap.replaceAll('<mountInfo>', '<mountInfo><path>/vmfs/volumes/local</path>');
  for (const [, type] of soap.matchAll(/type="ArrayOf(\w+)"/g))
    result = result.replaceAll(
      new RegExp(`<${type}(?=[ >])(?![^>]*:type=)`, 'g'),
      `<${type} xsi:type="${type}"`,
    );
  return result;
}

export async function startVcsim(folder: string, password: string) {
  const program = await installGoProgram('github.com/vmware/govmomi/vcsim@v0.43.0');
  const port = await freePortBase();
  const args = [
    '-esx',
    '-tls=false',
    '-vm=0',
    `-l=127.0.0.1:${port}`,
    '-username=root',
    `-password=${password}`,
  ];
  const child = spawn(program, args, { env: { TMPDIR: folder } });
  await until(
    async () => String(child.stdout.read(child.stdout.readableLength)),
    (text) => text.includes('GOVC_URL'),
  );
  const [datastore = ''] = fs.globSync(join(folder, 'govcsim-*LocalDS_0*'));
  const proxy = createServer((incoming, response) => {
    const { url: path = '', method, headers } = incoming;
    // ESXi creates these files, which the simulator expects to find.
    const machine = /^\/folder\/(.+)\.vmx\?/.exec(decodeURIComponent(path))?.[1];
    if (method === 'PUT' && machine)
      for (const name of [`${machine}.nvram`, `${machine}/../vmware.log`])
        fs.writeFileSync(join(datastore, name), '');
    const forwarded = request(
      { host: '127.0.0.1', port, path, method, headers },
      async (answer) => {
        const { 'content-length': _, ...forwarded } = answer.headers;
        response.writeHead(answer.statusCode ?? 502, forwarded).end(completed(await text(answer)));
      },
    );
    incoming.pipe(forwarded);
  }).listen(port + 1, '127.0.0.1');
  return {
    uri: `esx://root@127.0.0.1:${port + 1}/?transport=http`,
    datastore,
    close: () => {
      proxy.close();
      child.kill();
    },
  };
}
