/**
 * The administrator's credentials for `up`, `openrc` and `clouds.yaml`. Credentials that were
 * replaced through the API are omitted, and the files are rewritten after each change.
 */
import { hash } from 'node:crypto';
import { type Logger, messageOf } from '#common';
import type { CloudInfo } from '#core/control/calls/call-results';
import { type AdminCredentials, type Identity, writeAdminCredentials } from '#core/identity';
import type { DataFolder } from '#membership/folder/data-folder';
import { writeClientFiles } from '../interfaces/client-files.ts';

export interface AdminAccessParts {
  readonly folder: DataFolder;
  readonly identity: Pick<
    Identity,
    | 'hasPassword'
    | 'setPassword'
    | 'replaceS3Key'
    | 'renameUser'
    | 's3Secret'
    | 'onRevoked'
    | 'projectId'
  >;
  readonly admin: AdminCredentials;
  readonly cloud: Omit<CloudInfo, 'admin' | 's3'>;
  readonly s3Region?: string;
  readonly log: Logger;
}

const digestOf = (secret: string) => hash('sha256', secret);

export class AdminAccess {
  private readonly parts: AdminAccessParts;
  /** Changed in place, because commands find the admin project by its S3 key. */
  private readonly admin: AdminCredentials;
  /** Writes are serialized, so that the latest write wins. */
  private writing: Promise<void> = Promise.resolve();
  private following: Promise<void> | undefined;
  private isProjectMissing = false;

  constructor(parts: AdminAccessParts) {
    this.parts = parts;
    this.admin = parts.admin;
  }

  get endpoints(): CloudInfo['endpoints'] {
    return this.parts.cloud.endpoints;
  }

  async info(): Promise<CloudInfo> {
    const { identity, cloud } = this.parts;
    const { username, password, project, domain, accessKey, secretKey } = this.admin;
    const isOurs = await identity.hasPassword(username, password);
    const hasKey = (await identity.s3Secret(accessKey))?.secretKey === secretKey;
    // The key still finds a renamed project.
    this.isProjectMissing = !hasKey && (await identity.projectId(project)) === undefined;
    return {
      ...cloud,
      ...(this.parts.s3Region && { s3_region: this.parts.s3Region }),
      admin: { username, password: isOurs ? password : '', project, domain },
      s3: hasKey
        ? { access_key: accessKey, secret_key: secretKey }
        : { access_key: '', secret_key: '' },
    };
  }

  /** Releases up to 0.5.0 allowed the project's deletion. Otherwise this needs no database. */
  async outages(): Promise<string[]> {
    if (this.isProjectMissing) await this.info();
    if (!this.isProjectMissing) return [];
    const { project, username } = this.admin;
    return [
      `the project ${project} is missing, so the administrator's credentials do not work. If it was renamed, restore its name. Otherwise run \`pileus user create NAME --project ${project} --role reader\`, \`pileus user role ${username} admin --project ${project}\`, \`pileus user rotate-admin\` and \`pileus user delete NAME\``,
    ];
  }

  write(): Promise<void> {
    const written = this.writing.then(async () => {
      writeClientFiles(this.parts.folder, await this.info(), this.parts.s3Region);
    });
    this.writing = written.catch(() => undefined);
    return written;
  }

  /** Rewrites the files after each change of users, until the returned function is called. */
  follow(): () => Promise<void> {
    const stop = this.parts.identity.onRevoked(() => {
      // A write that is already queued includes this change.
      this.following ??= this.writing.then(async () => {
        this.following = undefined;
        await this.write().catch((error) => {
          this.parts.log.warn(`openrc and clouds.yaml may be out of date: ${messageOf(error)}`);
        });
      });
    });
    return async () => {
      stop();
      await this.following;
      await this.writing;
    };
  }

  async setPassword(userName: string, password: string): Promise<void> {
    await this.parts.identity.setPassword(userName, password);
    if (userName !== this.admin.username) return;
    await this.store({ password });
  }

  /** The password goes first: it fails, with nothing changed, if the user no longer exists. */
  async rotate(password: string, areExposed = false): Promise<void> {
    const { identity } = this.parts;
    if (areExposed) {
      // The environment's credentials may have been replaced already, and would return at the next
      // start.
      const { exposed = [], applied = [], password: former, secretKey } = this.admin;
      await this.store({
        exposed: [...new Set([...exposed, ...applied, digestOf(former), digestOf(secretKey)])],
      });
    }
    const { project, accessKey } = this.admin;
    // The key still finds a renamed user, whose former name may be somebody else's by now.
    const holder = await identity.s3Secret(accessKey);
    const username = holder?.formerUserName ?? holder?.user.name ?? this.admin.username;
    await identity.setPassword(username, password);
    await this.store({ username, password });
    await this.store(await identity.replaceS3Key(project, username, accessKey));
  }

  /** Also for credentials that this start does not apply, since a later start may apply them. */
  async remember(chosen: Partial<AdminCredentials>): Promise<void> {
    const { applied = [] } = this.admin;
    const digests = [chosen.password, chosen.secretKey].flatMap((one) =>
      one ? digestOf(one) : [],
    );
    if (digests.some((one) => !applied.includes(one)))
      await this.save({ applied: [...new Set([...applied, ...digests])] });
  }

  /** Applies what differs from the stored credentials, so a change through the API lasts. */
  async apply(chosen: Partial<AdminCredentials>): Promise<void> {
    const { identity } = this.parts;
    await this.remember(chosen);
    const { username, password, project, accessKey, secretKey } = {
      ...this.admin,
      ...this.withoutExposed(chosen),
    };
    if (username !== this.admin.username) {
      await identity.renameUser(this.admin.username, username);
      await this.store({ username });
    }
    if (password !== this.admin.password) await this.setPassword(username, password);
    if (accessKey === this.admin.accessKey && secretKey === this.admin.secretKey) return;
    const pair = { accessKey, secretKey };
    this.parts.log.warn(
      `The administrator's S3 key differs from that of the last start, and replaces it. Applications that still have the former key ${this.admin.accessKey} or its secret are refused`,
    );
    await this.store(await identity.replaceS3Key(project, username, this.admin.accessKey, pair));
  }

  /** Invariant: a secret that a controller has had, and a removed member knew, never returns. */
  private withoutExposed(chosen: Partial<AdminCredentials>): Partial<AdminCredentials> {
    const { password, accessKey, secretKey, exposed = [] } = this.admin;
    const [hasOldPassword, hasOldKey] = [chosen.password, chosen.secretKey].map(
      (secret) => secret !== undefined && exposed.includes(digestOf(secret)),
    );
    if (hasOldPassword || hasOldKey)
      this.parts.log.warn(
        "The administrator's credentials in the environment are ignored, because a removed member knew them. Set new ones there, or use those in openrc",
      );
    return {
      ...chosen,
      ...(hasOldPassword && { password }),
      ...(hasOldKey && { accessKey, secretKey }),
    };
  }

  private async store(changed: Partial<AdminCredentials>): Promise<void> {
    await this.save(changed);
    await this.write();
  }

  private async save(changed: Partial<AdminCredentials>): Promise<void> {
    Object.assign(this.admin, changed);
    const path = this.parts.folder.path('secrets', 'admin.json');
    await writeAdminCredentials(this.parts.folder.disk, path, this.admin);
  }
}
