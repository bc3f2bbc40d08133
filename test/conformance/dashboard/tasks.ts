/** Common tasks with their maximum clicks and fields from Home. A selection counts as a click. */

import { generateKeyPairSync } from 'node:crypto';
import { expect } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { DashboardUser, Effort } from './dashboard-user.ts';

export interface Task {
  readonly name: string;
  readonly effort: Effort;
  /** `as` is the name for the resources of this run. */
  readonly run: (person: DashboardUser, as: string) => Promise<void>;
  /** Most tasks run by keyboard only, which counts the same clicks. File pickers need the mouse. */
  readonly only?: 'mouse' | 'keys';
}

const effort = (clicks: number, fields = 0): Effort => ({ clicks, fields });

/** The format of `~/.ssh/id_ed25519.pub`: each field follows its length. */
function publicKeyOf(name: string): string {
  const { x } = generateKeyPairSync('ed25519').publicKey.export({ format: 'jwk' });
  const parts = [Buffer.from('ssh-ed25519'), Buffer.from(String(x), 'base64url')];
  const sized = parts.flatMap((part) => [Buffer.from([0, 0, 0, part.length]), part]);
  return `ssh-ed25519 ${Buffer.concat(sized).toString('base64')} ${name}@home`;
}

const row = ({ page }: DashboardUser, name: string | RegExp) => page.getByRole('row', { name });

/** Each task creates what later ones need. */
export const userTasks: readonly Task[] = [
  {
    name: 'create a network with a router',
    effort: effort(2, 1),
    run: async (person, as) => {
      await person.click(person.link('Create network'));
      await person.fill(person.field('Name'), `${as}-net`);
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
      await person.row(as).getByText('Active').waitFor();
    },
  },
  {
    name: 'read how to log in',
    only: 'keys',
    effort: effort(1),
    run: async (person, as) => {
      await person.click(person.link(as).first());
      await person.page.getByText(/^ssh root@172\./).waitFor();
      await person.button('Close tcp 22').waitFor();
      await person.button(/^Release 172\./).waitFor();
    },
  },
  {
    name: 'open a port',
    only: 'keys',
    effort: effort(2, 1),
    run: async (person, as) => {
      await person.click(person.link(as).first());
      const port = '80';
      await person.fill(person.page.getByLabel('Port').first(), port);
      await person.click(person.button('Open port').first());
      await person.button(`Close tcp ${port}`).waitFor();
    },
  },
  {
    name: 'attach a new volume',
    only: 'keys',
    effort: effort(2, 1),
    run: async (person, as) => {
      await person.click(person.link(as).first());
      await person.fill(person.field('Size'), '1');
      await person.click(person.button('Add volume'));
      await person.page.getByText('/dev/vdb').waitFor();
    },
  },
  {
    name: 'detach and attach a volume',
    effort: effort(4),
    only: 'keys',
    run: async (person, as) => {
      await person.click(person.link(as).first());
      await person.click(person.button(`Detach ${as}-1`));
      await person.click(person.page.getByRole('dialog').locator('[type=submit]'));
      await person.page.getByLabel('Existing volume').getByText(`${as}-1`).waitFor({
        state: 'attached',
      });
      await person.click(person.button('Attach'));
      await person.button(`Detach ${as}-1`).waitFor();
    },
  },
  {
    name: 'its log and its console',
    only: 'keys',
    effort: effort(2),
    run: async (person, as) => {
      await person.click(person.link(as).first());
      await person.page.getByText(`${as} login:`).waitFor();
      await person.click(person.button('Console'));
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
    effort: effort(3),
    only: 'keys',
    run: async (person, as) => {
      await person.click(person.link(as).first());
      await person.click(person.button('Revert to snapshot'));
      await person.page.getByText('attached volumes keep their present data').waitFor();
      await person.click(person.page.getByRole('dialog').locator('button[type=submit]'));
      await person.button('Undo revert').waitFor();
      await until(async () =>
        expect(await person.button('Create snapshot').isEnabled()).toBe(true),
      );
    },
  },
  {
    name: 'shut it down',
    only: 'keys',
    effort: effort(2),
    run: async (person, as) => {
      await person.click(person.link(as).first());
      await person.click(person.button('Shut down'));
      await person.button('Start').waitFor();
    },
  },
  {
    name: 'delete it, and restore it',
    only: 'keys',
    effort: effort(3),
    run: async (person, as) => {
      await person.click(person.link(as).first());
      // The server's undo point has such a button too.
      await person.click(person.button('Delete').first());
      await person.button('Undo').waitFor();
      await person.page.evaluate("dispatchEvent(new Event('pagehide'))");

      await person.click(person.button(`Restore ${as}`));
      // The task before has shut it down.
      await person.row(as).getByText('Shutoff').waitFor();
    },
  },
  {
    name: 'credentials for tools',
    only: 'keys',
    effort: effort(2, 1),
    run: async (person, as) => {
      await person.click(person.link('Create application credential'));
      await person.fill(person.field('Name'), as);
      await person.click(person.button('Create application credential'));
      await person.page.getByRole('dialog').getByText('export OS_AUTH_TYPE').waitFor();
      await person.page.keyboard.press('Escape');
    },
  },
  {
    name: 'upload objects',
    effort: effort(2),
    only: 'mouse',
    run: async (person) => {
      await person.click(person.link('Buckets'));
      await person.click(person.link('box'));
      const buffer = Buffer.from('text');
      const files = ['a.txt', 'b.txt'].map((name) => ({ name, mimeType: 'text/plain', buffer }));
      await person.upload(files);
      await person.link('b.txt').waitFor();
    },
  },
  {
    name: 'upload and publish an image',
    effort: effort(3),
    only: 'mouse',
    run: async (person) => {
      await person.click(person.link('Images'));
      const file = { name: 'own.img', mimeType: '', buffer: Buffer.alloc(300_000, 'disk') };
      await person.upload(file);
      await row(person, /^own/).getByText('Active').waitFor();
      await person.click(person.button('Publish own'));
      await person.page.getByText('Every project can then download').waitFor();
      await person.click(person.page.getByRole('dialog').locator('button[type=submit]'));
      await person.row('own').getByText('Public').waitFor();
    },
  },
];

export const operatorTasks: readonly Task[] = [
  {
    name: 'see the health',
    effort: effort(0),
    run: async (person) => {
      await person.page.getByRole('banner').locator('a[href="/"]').waitFor();
    },
  },
  {
    name: 'create a project with members and a quota',
    effort: effort(2, 3),
    run: async (person, as) => {
      await person.click(person.link('Create project'));
      await person.fill(person.field('Name'), `${as}-team`);
      await person.fill(person.page.getByLabel('Members (user names)'), 'ada');
      await person.fill(person.page.getByLabel('Server quota'), '3');
      await person.click(person.button('Create project'));
      await person.page.getByRole('dialog').waitFor({ state: 'detached' });
      await person.row(`${as}-team`).getByText('ada').waitFor();
    },
  },
  {
    name: 'why did that fail?',
    only: 'keys',
    effort: effort(1, 1),
    run: async (person) => {
      const id = await person.page.evaluate(
        async (headers) => {
          const answer = await fetch('/api/control/v1/operations', { headers });
          const { operations } = (await answer.json()) as { operations: { request_id: string }[] };
          // Operations that the cloud starts by itself have no request.
          return operations.find((one) => one.request_id !== null)?.request_id ?? 'none listed';
        },
        await person.sessionHeaders(),
      );
      await person.click(person.button(/^Search/));
      await person.fill(person.page.getByRole('combobox', { name: 'Search' }), id);
      await person.page.getByRole('option', { name: id }).waitFor();
      await person.page.keyboard.press('Enter');
      await row(person, new RegExp(id)).first().waitFor();
    },
  },
  {
    name: 'drain a host after reading the plan',
    only: 'keys',
    effort: effort(3),
    run: async (person) => {
      const { page } = person;
      await person.click(person.nav('Machines'));
      const hosts = page.getByRole('row').filter({ has: person.button(/^(Dis|En)able/) });
      const servers = page.getByRole('cell', { name: /^[1-9]\d*$/ });
      const full = hosts.filter({ has: servers }).first();
      const name = String(await full.getByRole('rowheader').textContent());
      const host = hosts.filter({ has: page.getByRole('rowheader', { name, exact: true }) });
      await person.click(host.getByRole('button', { name: /^Drain/ }));
      await page.getByText('these servers migrated:').waitFor();
      await person.click(person.button('Apply'));
      await host.getByRole('cell', { name: '0', exact: true }).waitFor();
      // The drained host must accept servers again for the next drain.
      await host.getByRole('button', { name: 'Enable' }).click();
    },
  },
  {
    name: 'add a device',
    effort: effort(3),
    only: 'mouse',
    run: async (person) => {
      await person.click(person.link('Add device'));
      await person.click(person.button('Add device'));
      const { page } = person;
      await page.getByText('Data to move').waitFor();
      await person.click(page.getByRole('dialog').getByRole('button', { name: 'Close' }));
      // The rebalance continues in the background of the next tasks.
      await page
        .getByText(/^(Rebalancing|Rebalance complete)/)
        .first()
        .waitFor();
    },
  },
  {
    name: 'read the plan for draining a device',
    effort: effort(3),
    only: 'keys',
    run: async (person) => {
      const { page } = person;
      await person.click(person.link('Machines'));
      await page.getByText('Rebalance complete').waitFor();
      await person.row('d5').getByText('controller').waitFor();
      await person.click(person.button('Drain d5'));
      await page.getByText('Data to move').waitFor();
      await person.click(person.page.getByRole('dialog').getByRole('button', { name: 'Close' }));
    },
  },
  {
    name: 'create a flavor',
    only: 'keys',
    effort: effort(2, 1),
    run: async (person, as) => {
      await person.click(person.link('Create flavor'));
      await person.fill(person.field('Name'), `${as}.small`);
      await person.click(person.button('Create flavor'));
      await person.button(`Delete ${as}.small`).waitFor();
    },
  },
  {
    name: 'who did what',
    only: 'keys',
    effort: effort(2),
    run: async (person) => {
      await person.click(person.page.locator('nav summary').last());
      await person.click(person.link('Audit log'));
      await row(person, /create project/)
        .first()
        .waitFor();
    },
  },
];
