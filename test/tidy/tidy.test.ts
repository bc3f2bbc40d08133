/** The rules of the house style that a program can check: layers, seams, links and sizes. */
import * as fs from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { describe, expect, test } from 'vitest';
import { folderRefusal, isPublic, moduleOf, refusal } from './layers.ts';
import { fileOf, importsOf, root, sources, trackedFiles } from './sources.ts';

const all = sources();
const product = all.filter(
  (source) => !source.isTest && !['test', 'bench', 'tools'].includes(source.module),
);

describe('layers', () => {
  test("imports between modules follow the layers and use the module's alias", () => {
    const wrong: string[] = [];
    for (const source of all) {
      for (const specifier of importsOf(source)) {
        const reason = crossing(source.path, specifier, source.isTest);
        if (reason !== undefined) wrong.push(`${source.path}: ${reason}`);
      }
    }
    expect(wrong).toEqual([]);
  });

  test('the folders of a layered module import only lower layers', () => {
    const wrong = product.flatMap((source) =>
      importsOf(source).flatMap((specifier) => {
        const reason = folderRefusal(source.path, fileOf(source, specifier) ?? '');
        return reason === undefined ? [] : `${source.path}: ${reason}`;
      }),
    );
    expect(wrong).toEqual([]);
    expect(folderRefusal('server/workers/a.ts', 'server/start/b.ts')).toBeDefined();
    expect(folderRefusal('server/data-plane/a.ts', 'server/control-plane/b.ts')).toBeDefined();
  });

  test('the layer table refuses upward and sideways imports', () => {
    const may = (module: string, other: string) =>
      refusal(module, other, { test: false }) === undefined;
    expect([may('proxy', 'quorum'), may('cloud/image', 'core/api')]).toEqual([true, true]);
    const wrong = [
      ['ring', 'quorum'],
      ['membership', 'failover'],
      ['membership', 'compute-hooks'],
      ['membership', 'cloud/network'],
      ['core/control', 'hosts'],
      ['core/control', 'server'],
      ['failover', 'server'],
      ['replicator', 'membership'],
      ['objects', 'replicator'],
      ['proxy', 'storage-node'],
      ['proxy', 'core/state'],
      ['core/volume', 'cloud/image'],
      ['compute-hooks', 'cloud/network'],
      ['core/api', 'core/operations'],
      ['core/state', 'quorum'],
    ] as const;
    expect(wrong.filter(([module, other]) => may(module, other))).toEqual([]);
  });
});

/** Why this import is not allowed. Use `#module` between modules, and a path within one. */
function crossing(path: string, specifier: string, isTest: boolean): string | undefined {
  const module = moduleOf(path);
  if (specifier.startsWith('#'))
    return isPublic(specifier.slice(1))
      ? refusal(module, moduleOf(specifier.slice(1)), { test: isTest })
      : `${specifier} is private to its module: see layers.ts`;
  // Contracts load the test runner, so modules do not export them and tests use their path.
  if (!specifier.startsWith('.') || (isTest && specifier.endsWith('.contract.ts')))
    return undefined;
  const to = normalize(join(dirname(path), specifier));
  const target = moduleOf(to);
  // Code that S3 and Swift share belongs in `proxy/access/` or `proxy/`.
  if (!isTest && path.startsWith('proxy/s3/') && to.startsWith('proxy/swift/'))
    return `${specifier} is the other dialect's`;
  if (target === module || ['test', 'bench', 'tools'].includes(module)) return undefined;
  // The same holds for a module's test doubles and fixtures.
  if (isTest && to.includes('/testing/')) return undefined;
  return `${specifier} leaves the module: import #${target}`;
}

describe('packages', () => {
  const { dependencies, devDependencies, files } = JSON.parse(
    fs.readFileSync(join(root, 'package.json'), 'utf8'),
  ) as Record<'dependencies' | 'devDependencies', Record<string, string>> & { files: string[] };

  test('the published package includes every module', () => {
    const modules = new Set(product.map((source) => source.module));
    expect([...modules].filter((module) => !files.includes(module))).toEqual([]);
  });

  function packagesOf(files: typeof all) {
    const resolved = /import\.meta\.(?:resolve\(|url\)(?:\.resolve)?\()'([^']+)'/g;
    return new Set(
      files
        .flatMap((source) => [
          ...importsOf(source),
          ...[...source.text.matchAll(resolved)].map(([, name = '']) => name),
        ])
        .map((specifier) => /^(@[^/]+\/)?[^/]+/.exec(specifier)?.[0]),
    );
  }

  test('the product uses each package that it is installed with', () => {
    const used = packagesOf(product);
    expect(Object.keys(dependencies).filter((name) => !used.has(name))).toEqual([]);
  });

  test('a decision page says what each package is for', () => {
    const page = fs.readFileSync(join(root, 'docs/decisions/0002-dependencies.md'), 'utf8');
    const named = new Set(page.match(/[@\w][\w./-]*/g));
    const all = Object.keys({ ...dependencies, ...devDependencies });
    const silent = all.filter((name) => !name.startsWith('@types/') && !named.has(name));
    expect(silent).toEqual([]);
  });

  test('each development package is imported, or run by `pileus test`', () => {
    const used = packagesOf(all);
    const runner = fs.readFileSync(join(root, 'test/runner/checks.ts'), 'utf8');
    const isRun = (name: string) => {
      const manifest = fs.readFileSync(join(root, 'node_modules', name, 'package.json'), 'utf8');
      return Object.keys(JSON.parse(manifest).bin ?? {}).some((bin) => runner.includes(`'${bin}'`));
    };
    const unused = Object.keys(devDependencies).filter(
      (name) => !name.startsWith('@types/') && !used.has(name) && !isRun(name),
    );
    expect(unused).toEqual([]);
  });
});

describe('seams', () => {
  const simulated = [
    ...['ring', 'wire', 'quorum', 'storage-node', 'objects', 'proxy', 'block-gateway'],
    ...['replicator', 'membership', 'failover', 'hosts', 'server'],
  ];
  // Each of these has one home. Most of them would keep a cluster from replaying from its seed.
  const bans: readonly { what: string; pattern: RegExp; except: RegExp }[] = [
    {
      what: 'the system clock',
      pattern: /\bDate\.now\(|\bnew Date\(\)|\bperformance\.now\(/,
      except: /^(common\/clock|common\/time\/timeline|cli\/|dashboard\/)/,
    },
    {
      what: 'the default clock, randomness or network',
      pattern: /\bsystem(Clock|Random|Net)\b/,
      // The storage modules and the cluster logic take them as arguments. The files named here
      // drive real programs or sockets, or run before a process has a context.
      except: new RegExp(
        `^(?!(${simulated.join('|')})/)|/(machine-clock|data-folder|nodes/join|kill-writer|socket/listen|peer-certificate|http-server|system-machine|[a-z-]+-main|hypervisor|pid-files)\\.ts|^server/start/(run|up|compute-host|convert-node|meet-peers|member-address|start-check)`,
      ),
    },
    {
      what: 'running a tool',
      pattern: /\b(execFile|execFileSync|execSync|spawnSync)\b/,
      except: /^common\/system\/tools/,
    },
    {
      what: 'exponential backoff',
      pattern: /2 \*\* \(?(Math\.min\()?(this\.)?(attempt|retries|tries|failures)/,
      except: /^(common\/time\/retry|dashboard\/backoff)/,
    },
    {
      what: 'global timers',
      pattern: /(?<![.\w])set(Timeout|Interval)\(/,
      // The watch on a parent process must not keep this one alive, as a clock's timer would.
      except: /^(common\/clock|common\/system\/parent-death|cli\/|server\/start\/up|dashboard\/)/,
    },
    {
      what: 'global randomness',
      pattern: /\bMath\.random\(|\brandomBytes\(|\brandomUUID\(/,
      except: /^common\/random/,
    },
    {
      what: 'the environment',
      pattern: /\bprocess\.env\b/,
      except: /^(cli\/|server\/|common\/system\/environment)/,
    },
    {
      what: 'rows that usage follows from',
      pattern: /(insertInto|updateTable|deleteFrom)\('compute_server'\)/,
      except: /^compute-hooks\/server-rows/,
    },
    {
      what: 'the disk that data lies on',
      pattern: /from 'node:fs/,
      // The iSCSI targets' files of release 0.3 are empty. MinIO's
      // folder and a folder of backups are foreign stores.
      except:
        /^(?!(storage-node|quorum|replicator|objects|block-gateway)\/)|\/(iscsi|minio-folder|backup-stores)\//,
    },
    {
      what: "the object service's entry for the replicator",
      pattern: /'#objects\/for-replicator'/,
      except: /^replicator\//,
    },
    {
      what: 'text read as HTML',
      pattern: /innerHTML|outerHTML|insertAdjacentHTML|document\.write|srcdoc/i,
      except: /^$/,
    },
  ];
  for (const { what, pattern, except } of bans) {
    test(`${what} is used through its seam only`, () => {
      const wrong = product.filter(
        (source) => !except.test(source.path) && pattern.test(source.text),
      );
      expect(wrong.map((source) => source.path)).toEqual([]);
    });
  }
});

describe('documents', () => {
  /** GitHub's heading anchors: lower case without punctuation, with a number on repeats. */
  function anchorsOf(file: string): Set<string> {
    const anchors = new Set<string>();
    const text = fs.readFileSync(file, 'utf8').replaceAll(/^```.*?^```/gms, '');
    for (const [, heading = ''] of text.matchAll(/^#+ (.+)$/gm)) {
      const slug = heading
        .toLowerCase()
        .replaceAll(/\]\(.*?\)|[^\p{L}\p{N} _-]/gu, '')
        .replaceAll(' ', '-');
      let anchor = slug;
      for (let repeat = 1; anchors.has(anchor); repeat++) anchor = `${slug}-${repeat}`;
      anchors.add(anchor);
    }
    return anchors;
  }

  test('every link within the repository points to an existing file and heading', () => {
    const wrong: string[] = [];
    for (const path of trackedFiles().filter((name) => name.endsWith('.md'))) {
      const text = fs.readFileSync(join(root, path), 'utf8');
      for (const [link, target = '', anchor] of text.matchAll(/\]\(([^)#\s]*)(?:#([^)]*))?\)/g)) {
        if (/^[a-z]+:/.test(target)) continue;
        const file = target === '' ? join(root, path) : join(root, dirname(path), target);
        const isHeading = anchor !== undefined && file.endsWith('.md');
        if (!fs.existsSync(file) || (isHeading && !anchorsOf(file).has(anchor)))
          wrong.push(`${path}: ${link}`);
      }
    }
    expect(wrong).toEqual([]);
  });

  test('every row of a table has as many cells as its head', () => {
    const wrong: string[] = [];
    const cells = (line: string) => line.split(/(?<!\\)\|/).length;
    for (const path of trackedFiles().filter((name) => name.endsWith('.md'))) {
      let head: number | undefined;
      for (const [at, line] of fs.readFileSync(join(root, path), 'utf8').split('\n').entries()) {
        if (!line.startsWith('|')) head = undefined;
        else if (head === undefined) head = cells(line);
        else if (cells(line) !== head) wrong.push(`${path}:${at + 1}`);
      }
    }
    expect(wrong).toEqual([]);
  });

  test('design pages name existing tests, and at least one if they state guarantees', () => {
    const paths = trackedFiles();
    const wrong: string[] = [];
    for (const page of paths.filter((name) => name.endsWith('DESIGN.md'))) {
      const text = fs.readFileSync(join(root, page), 'utf8');
      const folder = dirname(page);
      const named = [...text.matchAll(/`([\w./-]+\.(?:test|contract)\.ts)`/g)].map(
        ([, name]) => name,
      );
      if (/\b(promises?|guarantees|invariant)\b/i.test(text) && named.length === 0)
        wrong.push(`${page} names none`);
      for (const name of named) {
        const isHere = (path: string) => path.startsWith(`${folder}/`) && path.endsWith(`/${name}`);
        if (!paths.some((path) => path === name || isHere(path))) wrong.push(`${page}: ${name}`);
      }
    }
    expect(wrong).toEqual([]);
  });

  test('every module has a design page', () => {
    const modules = new Set(product.map(({ path }) => moduleOf(path)));
    const silent = [...modules].filter((module) => !fs.existsSync(join(root, module, 'DESIGN.md')));
    expect(silent).toEqual([]);
  });
});

describe('files', () => {
  test('file names are kebab-case and not vague', () => {
    const vague = /(^|\/)(utils?|helpers?|misc|manager|base)(\.ts)?($|\/)/;
    const wrong = all.filter(
      (source) => vague.test(source.path) || !/^[a-z0-9./-]+$/.test(source.path),
    );
    expect(wrong.map((source) => source.path)).toEqual([]);
  });

  test('every source file is imported or started by another, or is a benchmark that a page names', () => {
    // The entry point of the dashboard's bundle, and the types that package.json exports.
    const named = new Set<string | undefined>(['dashboard/main.tsx', 'cli/library/start.d.ts']);
    for (const source of all) {
      for (const specifier of importsOf(source)) named.add(fileOf(source, specifier));
      // Programs of workers and other processes, by their path from here or from the root.
      for (const [, path = ''] of source.text.matchAll(/['"`]([\w./-]+\.tsx?)['"`]/g))
        named.add(normalize(join(dirname(source.path), path))).add(normalize(path));
    }
    expect(product.map(({ path }) => path).filter((path) => !named.has(path))).toEqual([]);
    const pages = trackedFiles().filter((path) => path.endsWith('.md'));
    const commands = pages.map((path) => fs.readFileSync(join(root, path), 'utf8')).join('\n');
    const isUsed = (path: string) => named.has(path) || commands.includes(path);
    const benchmarks = all
      .map(({ path }) => path)
      .filter((path) => /bench\b(?!.*\.test\.ts)/.test(path));
    expect(benchmarks.filter((path) => !isUsed(path))).toEqual([]);
  });

  test('no source file has more than 500 lines, and no test file more than 700', () => {
    const long = all.filter(
      (source) => source.text.split('\n').length > (source.isTest ? 700 : 500),
    );
    expect(long.map((source) => source.path)).toEqual([]);
  });

  test('comments are wrapped at 100 columns', () => {
    // The formatter does not wrap them. Directives and long addresses cannot be wrapped.
    const tooWide = /^(?= *(\/\/|\/?\*))(?!.*(biome-ignore|@needs|\S{70})).{101,}$/m;
    expect(all.filter(({ text }) => tooWide.test(text)).map(({ path }) => path)).toEqual([]);
  });

  test('no test is skipped or marked `only`', () => {
    const pattern = new RegExp(
      ['\\b(it|test|describe)\\.(sk', 'ip|on', 'ly|to', 'do)\\b'].join(''),
    );
    expect(all.filter((source) => pattern.test(source.text)).map((source) => source.path)).toEqual(
      [],
    );
  });
});
