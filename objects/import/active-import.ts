/** One container's import, opened for a request or for the background copy. */
import type { Container } from '../containers/container-service.ts';
import { readContainer } from '../containers/read-container-row.ts';
import type { ObjectContext } from '../context.ts';
import { configOf, type ImportConfig } from './import-rows.ts';
import { hasImport, type ImportHost, type ImportSource, importingField } from './import-service.ts';

export interface ImportParts {
  readonly context: ObjectContext;
  readonly host: ImportHost;
}

export class ActiveImport {
  readonly context: ObjectContext;
  readonly host: ImportHost;
  readonly container: Container;
  readonly config: ImportConfig;
  private readonly signal: AbortSignal | undefined;

  constructor({ context, host }: ImportParts, container: Container, signal?: AbortSignal) {
    this.context = context;
    this.host = host;
    this.container = container;
    this.config = configOf(container);
    this.signal = signal;
  }

  /**
   * The source is opened at each use, so that local objects need no source and new credentials
   * apply at once.
   */
  get source(): ImportSource {
    const { source, bucket } = this.config;
    const isImported = async (name: string) => {
      const other = await readContainer(this.context, { account: this.container.account, name });
      const config = other !== undefined && hasImport(other) ? configOf(other) : undefined;
      return config?.source === source && config.bucket === name && config.state !== 'cancelled';
    };
    return this.host.open({ source, bucket, isImported, signal: this.signal });
  }

  /** Deletions are recorded only during the import, so check this after reading their records. */
  async isActive(): Promise<boolean> {
    const now = await readContainer(this.context, this.container);
    return now?.system[importingField] === this.config.id;
  }

  /** Undefined if the import has ended by the time that `read` succeeds or fails. */
  async ifActive<T>(read: () => Promise<T>): Promise<T | undefined> {
    try {
      const result = await read();
      return result === undefined || (await this.isActive()) ? result : undefined;
    } catch (error) {
      if (await this.isActive()) throw error;
      return undefined;
    }
  }
}
