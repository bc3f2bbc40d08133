/**
 * Each service has a fastify instance of its own, which is built for its first request. The routers
 * of all services would delay every start, and take memory while unused.
 */
import {
  type FastifyInstance,
  type FastifyReply,
  type FastifyRequest,
  type FastifyServerFactory,
  fastify,
} from 'fastify';
import { type Clock, type Random, randomUuid, type Timer } from '#common';
import { withoutSchemas } from '#common/http/fastify-options';
import { type ApiBounds, isBelow } from './bounds.ts';
import { allowOrigins } from './cors.ts';

export interface MountedService {
  register(scope: FastifyInstance): void;
  /** Renders an error in the service's format, also one from before routing. */
  fail(error: unknown, request: FastifyRequest, reply: FastifyReply): Promise<void>;
}

export interface RouterParts {
  readonly bounds: ApiBounds;
  readonly corsOrigins: readonly string[];
  readonly clock: Clock;
  readonly random: Random;
}

interface Mount {
  readonly prefix: string;
  readonly service: MountedService;
  routing?: Promise<FastifyInstance['routing']>;
}

export class ServiceRouters {
  private readonly parts: RouterParts;
  /** The longest prefix comes first. */
  private readonly mounts: Mount[] = [];

  constructor(parts: RouterParts) {
    this.parts = parts;
  }

  add(prefix: string, service: MountedService): void {
    this.mounts.push({ prefix, service });
    this.mounts.sort((one, other) => other.prefix.length - one.prefix.length);
  }

  /**
   * The instance that listens. This instance passes on the requests for which it has no route
   * itself.
   */
  createFront(serverFactory: FastifyServerFactory): FastifyInstance {
    const app = this.create({ serverFactory });
    app.addHook('onRequest', async (request, reply) => {
      const mount = request.is404 ? this.find(request.url) : undefined;
      if (mount === undefined) return;
      mount.routing ??= this.build(mount);
      const route = await mount.routing;
      reply.hijack();
      route(request.raw, reply.raw);
    });
    this.addRequestRules(app);
    return app;
  }

  private find(url: string): Mount | undefined {
    return this.mounts.find(({ prefix }) => isBelow(url, prefix));
  }

  private async build({ prefix, service }: Mount): Promise<FastifyInstance['routing']> {
    const app = this.create({});
    this.addRequestRules(app);
    void app.register(async (scope) => service.register(scope), { prefix });
    await app.ready();
    return app.routing;
  }

  private create(listener: { readonly serverFactory?: FastifyServerFactory }): FastifyInstance {
    const { bounds, random } = this.parts;
    return fastify({
      ...listener,
      schemaController: withoutSchemas,
      bodyLimit: bounds.bodyBytesMax,
      // Streams have no deadline, so `limitBodyTime` applies a deadline to other bodies.
      requestTimeout: 0,
      // A router is built only once, so a paused process must not make that fail.
      pluginTimeout: 0,
      // Fastify's own HEAD routes would send a download's length as 0.
      exposeHeadRoutes: false,
      forceCloseConnections: 'idle',
      // An overlong ID must give 404, not 414.
      routerOptions: { ignoreTrailingSlash: true, maxParamLength: bounds.headerBytesMax },
      genReqId: () => `req-${randomUuid(random)}`,
      frameworkErrors: (error, request: FastifyRequest, reply: FastifyReply) => {
        const mount = this.find(request.url);
        void (mount === undefined ? reply.send(error) : mount.service.fail(error, request, reply));
      },
    });
  }

  private addRequestRules(app: FastifyInstance): void {
    const { corsOrigins, clock, bounds } = this.parts;
    allowOrigins(app, corsOrigins);
    limitBodyTime(app, clock, bounds.requestTimeoutMs);
    acceptEmptyJson(app);
  }
}

function limitBodyTime(app: FastifyInstance, clock: Clock, timeoutMs: number): void {
  const deadlines = new WeakMap<FastifyRequest, Timer>();
  app.addHook('onRequest', (request, _reply, done) => {
    deadlines.set(
      request,
      clock.after(timeoutMs, () => request.raw.socket.destroy()),
    );
    done();
  });
  const arrived = (request: FastifyRequest) => deadlines.get(request)?.cancel();
  app.addHook('preValidation', (request, _reply, done) => {
    arrived(request);
    done();
  });
  app.addHook('onResponse', (request, _reply, done) => {
    arrived(request);
    done();
  });
}

/** OpenStack clients send a content type even without a body; upstream reads that as no body. */
function acceptEmptyJson(app: FastifyInstance): void {
  const parse = app.getDefaultJsonParser('error', 'error');
  app.removeContentTypeParser('application/json');
  app.addContentTypeParser<string>(
    'application/json',
    { parseAs: 'string' },
    (request, body, done) => {
      if (body === '') done(null, undefined);
      else void parse(request, body, done);
    },
  );
}
