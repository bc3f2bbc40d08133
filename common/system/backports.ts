/** Packages that Debian 12 has only in backports. apt takes nothing else from that suite. */

import * as fs from 'node:fs';
import { runToolSync } from './tools.ts';

/** Each package is listed with the dependencies that must come from there too. */
const backported = new Map([['suricata', ['suricata', 'libhtp2']]]);
const suite = 'bookworm-backports';
const sourcesFile = '/etc/apt/sources.list.d/pileus-backports.list';

/** Returns the arguments for `apt-get install`, and adds the suite if a package needs it. */
export function withBackports(names: readonly string[]): readonly string[] {
  if (!names.some((name) => backported.has(name))) return names;
  const list = ['indextargets', '--no-release-info', '--format', '$(RELEASE) $(REPO_URI)'];
  const sources = runToolSync(['apt-get', ...list], { inheritsEnvironment: true });
  const mirror = /^bookworm-updates (\S+)/m.exec(sources) ?? /^bookworm (\S+)/m.exec(sources);
  if (mirror === null) return names;
  if (!sources.includes(`${suite} `))
    fs.writeFileSync(sourcesFile, `deb ${mirror[1]} ${suite} main\n`, { mode: 0o644 });
  return names.flatMap((name) => backported.get(name)?.map((one) => `${one}/${suite}`) ?? name);
}
