/** What people want of a cloud, from Home on, with the clicks and fields that it may take. A pick from a list is a click; typing is none. */
import { generateKeyPairSync } from 'node:crypto';
import { expect } from 'vitest';
import type { Effort, Person } from './person.ts';

export interface Task {
  readonly name: string;
  readonly effort: Effort;
  /** `as` names what this run makes. */
  readonly run: (person: Person, as: string) => Promise<void>;
  /** Where one way is enough: files come by mouse, or by the browser's own dialog, which no test sees; data takes its time to move. */
  readonly only?: 'mouse' | 'keys';
}

const effort = (clicks: number, fields = 0): Effort => ({ clicks, fields });

/** As `~/.ssh/id_ed25519.pub` has it: each part behind its length. */
function publicKeyOf(name: string): string {
  const { x } = generateKeyPairSync('ed25519').publicKey.export({ format: 'jwk' });
  const parts = [Buffer.from('ssh-ed25519'), Buffer.from(String(x), 'base64url')];
  const sized = parts.flatMap((part) => [Buffer.from([0, 0, 0, part.length]), part]);
  return `ssh-ed25519 ${Buffer.concat(sized).toString('base64')} ${name}@home`;
}

const row = ({ page }: Person, name: string | RegExp) => page.getByRole('row', { name });

/** Each makes what the next ones need. */
export const userTasks: readonly Task[] = [
  {
    name: 'a private network with a way out',
    effort: effort(2, 1),
    run: async (person, as) => {
      await person.click(person.link('Networks'));
      await person.fill(person.page.getByLabel('New network'), `${as}-net`);
      await person.click(person.button('Create network'));
      await row(person, new RegExp(`^${as}-net`))
        .getByText('public')
        .waitFor();
    },
  },
  {
    name: 'a server from an image, with an ssh key',
    effort: effort(3, 2),
    run: async (person, as) => {
      await person.click(person.link('Create server'));
      await person.fill(person.page.getByLabel('Name', { exact: true }), as);
      await person.choose(person.page.getByLabel('Import key'));
      await person.fill(person.page.getByLabel('Public key'), publicKeyOf(as));
      await person.click(person.button('Create server'));
      await row(person, new RegExp(`^${as}`))
        .getByText('Active')
        .waitFor();
    },
  },
  {
    name: 'reach it from outside',
    effort: effort(2),
    run: async (person, as) => {
      await person.click(person.link(as).first());
      await person.click(person.button('Associate floating IP'));
      await person.button(/^Release 172\./).waitFor();
    },
  },
  {
    name: 'open a port',
    effort: effort(2, 1),
    run: async (person, as) => {
      await person.click(person.link(as).first());
      const port = as === 'mouse' ? '22' : '443';
      await person.fill(person.page.getByLabel('Port'), port);
      await person.click(person.button('Open port'));
      await person.button(`Close tcp ${port}`).waitFor();
    },
  },
  {
    name: 'give it a disk',
    effort: effort(2, 1),
    run: async (person, as) => {
      await person.click(person.link(as).first());
      await person.fill(person.page.getByLabel('Size in GiB'), '1');
      await person.click(person.button('Add volume'));
      await person.page.getByText('/dev/vdb').waitFor();
    },
  },
  {
    name: 'take the disk away, and give it back',
    effort: effort(3),
    only: 'mouse',
    run: async (person, as) => {
      await person.click(person.link(as).first());
      await person.click(person.button(`Detach ${as}-1`));
      await person.page.getByLabel('Existing volume').getByText(`${as}-1`).waitFor({
        state: 'attached',
      });
      await person.click(person.button('Attach'));
      await person.button(`Detach ${as}-1`).waitFor();
    },
  },
  {
    name: 'its log and its console',
    effort: effort(2),
    run: async (person, as) => {
      await person.click(person.link(as).first());
      await person.page.getByText(`${as} login:`).waitFor();
      await person.click(person.link('Console'));
      await person.page.getByRole('status').getByText('connected', { exact: true }).waitFor();
    },
  },
  {
    name: 'a snapshot of it',
    effort: effort(2),
    only: 'keys',
    run: async (person, as) => {
      await person.click(person.link(as).first());
      await person.click(person.button('Create snapshot'));
      await person.button('Revert to snapshot').waitFor();
    },
  },
  {
    name: 'back to the snapshot',
    effort: effort(2),
    only: 'keys',
    run: async (person, as) => {
      await person.click(person.link(as).first());
      await person.click(person.button('Revert to snapshot'));
      await person.button('Undo').waitFor();
      // What waits to be called off is done when the page is closed.
      await person.page.evaluate("dispatchEvent(new Event('pagehide'))");
      await person.button('Undo').waitFor({ state: 'detached' });
      await expect.poll(() => person.button('Create snapshot').isEnabled()).toBe(true);
    },
  },
  {
    name: 'shut it down',
    effort: effort(2),
    run: async (person, as) => {
      await person.click(person.link(as).first());
      await person.click(person.button('Shut down'));
      await person.button('Start').waitFor();
    },
  },
  {
    name: 'delete it, and put it back',
    effort: effort(4),
    run: async (person, as) => {
      await person.click(person.link(as).first());
      await person.click(person.button('Delete'));
      await person.button('Undo').waitFor();
      await person.page.evaluate("dispatchEvent(new Event('pagehide'))");
      await person.click(person.page.getByText('Recently deleted: 1'));
      await person.click(person.button(`Restore ${as}`));
      await row(person, new RegExp(`^${as}`))
        .getByText('Active')
        .waitFor();
    },
  },
  {
    name: 'credentials for tools',
    effort: effort(2, 1),
    run: async (person, as) => {
      await person.click(person.link('Credentials'));
      await person.fill(person.page.getByLabel('Name'), as);
      await person.click(person.button('Create'));
      await person.page.getByRole('dialog').getByText('export OS_AUTH_TYPE').waitFor();
      await person.page.keyboard.press('Escape');
    },
  },
  {
    name: 'files, with the folders they lie in',
    effort: effort(2),
    only: 'mouse',
    run: async (person) => {
      await person.click(person.link('Buckets'));
      await person.click(person.link('box'));
      const buffer = Buffer.from('text');
      const files = ['a.txt', 'b.txt'].map((name) => ({ name, mimeType: 'text/plain', buffer }));
      await person.page.getByLabel('Drop files here').setInputFiles(files);
      await person.link('b.txt').waitFor();
    },
  },
  {
    name: 'a disk image of one’s own, for everybody',
    effort: effort(2),
    only: 'mouse',
    run: async (person) => {
      await person.click(person.link('Images'));
      const file = { name: 'own.img', mimeType: '', buffer: Buffer.alloc(300_000, 'disk') };
      await person.page.getByLabel('Drop disk images here').setInputFiles(file);
      await row(person, /^own/).getByText('Active').waitFor();
      await person.click(person.page.getByLabel('Make own public'));
    },
  },
];

export const operatorTasks: readonly Task[] = [
  {
    name: 'is all well?',
    effort: effort(0),
    run: async (person) => {
      await person.page.getByRole('main').locator('a[href="/health"]').waitFor();
    },
  },
  {
    name: 'a new team with people and limits',
    effort: effort(2, 3),
    run: async (person, as) => {
      await person.click(person.link('Projects'));
      await person.fill(person.page.getByLabel('New project'), `${as}-team`);
      await person.fill(person.page.getByLabel('Members (user names)'), 'ada');
      await person.fill(person.page.getByLabel('Server quota'), '3');
      await person.click(person.button('Create project'));
      const card = person.page.getByRole('article').filter({ hasText: `${as}-team` });
      await card.getByRole('button', { name: 'Remove role member from ada' }).waitFor();
    },
  },
  {
    name: 'why did that fail?',
    effort: effort(1, 1),
    run: async (person) => {
      const id = await person.page.evaluate(async () => {
        const headers = { 'X-Pileus-Dashboard': 'idle' };
        const answer = await fetch('/api/control/v1/operations', { headers });
        const { operations } = (await answer.json()) as { operations: { request_id: string }[] };
        // Operations that the cloud starts by itself have no request.
        return operations.find((one) => one.request_id !== null)?.request_id ?? 'none listed';
      });
      await person.click(person.button(/^Search/));
      await person.fill(person.page.getByRole('combobox', { name: 'Search' }), id);
      await person.page.getByRole('option', { name: id }).waitFor();
      await person.page.keyboard.press('Enter');
      await row(person, new RegExp(id)).first().waitFor();
    },
  },
  {
    name: 'empty a host, told before',
    effort: effort(3),
    run: async (person) => {
      const { page } = person;
      await person.click(person.link('Hosts'));
      const servers = page.getByRole('cell', { name: /^[1-9]\d*$/ });
      const full = page.getByRole('row').filter({ has: servers }).first();
      const name = String(await full.getByRole('rowheader').textContent());
      const host = page
        .getByRole('row')
        .filter({ has: page.getByRole('rowheader', { name, exact: true }) });
      await person.click(host.getByRole('button', { name: /^Drain/ }));
      await page.getByText('these servers migrated:').waitFor();
      await person.click(person.button('Apply'));
      await host.getByRole('cell', { name: '0', exact: true }).waitFor();
      // The other host is the one that is open to what leaves next time.
      await host.getByRole('button', { name: 'Enable' }).click();
    },
  },
  {
    name: 'one more disk, with bytes and time before',
    effort: effort(3),
    only: 'mouse',
    run: async (person) => {
      await person.click(person.link('Health'));
      await person.click(person.button('Add device'));
      const { page } = person;
      await page.getByText('Data to move').waitFor();
      await person.click(person.button('Apply'));
      // It goes on beside what others do; whoever looks at the disks next sees its end.
      await page
        .getByText(/^(Rebalancing|Rebalance complete)/)
        .first()
        .waitFor();
    },
  },
  {
    name: 'empty a disk, with bytes and time before',
    effort: effort(3),
    only: 'keys',
    run: async (person) => {
      const { page } = person;
      await person.click(person.link('Health'));
      await page.getByText('Rebalance complete').waitFor();
      await page.getByText('controller, zone 5').waitFor();
      await person.click(person.button('Drain d5'));
      await page.getByText('Data to move').waitFor();
      await person.click(person.page.getByRole('dialog').getByRole('button', { name: 'Close' }));
    },
  },
  {
    name: 'a new size',
    effort: effort(2, 1),
    run: async (person, as) => {
      await person.click(person.link('Flavors'));
      await person.fill(person.page.getByLabel('New flavor'), `${as}.small`);
      await person.click(person.button('Create'));
      await person.button(`Delete ${as}.small`).waitFor();
    },
  },
  {
    name: 'who did what',
    effort: effort(1),
    run: async (person) => {
      await person.click(person.link('Audit log'));
      await row(person, /create_project/)
        .first()
        .waitFor();
    },
  },
];
