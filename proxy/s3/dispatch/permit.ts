/** The questions that the dispatcher and background work ask about a caller's rights. */
import { assert } from '#common';
import type { Container } from '#objects';
import type { Action } from '../../access/action-table.ts';
import { decide } from '../../access/decide.ts';
import type { AddressedObject, Resource } from '../../access/decision.ts';
import { isAllowed, isDenied } from '../../access/enforce.ts';
import { checkMayDelegate, type UsedRight } from '../access/delegation.ts';
import { s3Principal } from '../access/s3-principal.ts';
import type { S3Request } from '../request/request.ts';

export interface PermitObject extends AddressedObject {
  /** The request creates the object. */
  readonly isNew?: boolean;
}

export class Permit {
  /** The request as it was sent, since the conditions of policies see all of it. */
  readonly request: S3Request;
  private readonly declared: ReadonlySet<Action> | undefined;

  /** `declared` are the actions of a route. Background work has no route. */
  constructor(request: S3Request, declared?: ReadonlySet<Action>) {
    this.request = request;
    this.declared = declared;
  }

  /** The same caller and limits, for a part of the request. */
  with(changes: Partial<Omit<S3Request, 'caller'>>): Permit {
    return new Permit({ ...this.request, ...changes }, this.declared);
  }

  /**
   * Without a container, the action is on the project, or on a bucket that the project does not
   * have.
   */
  may(action: Action, container: Container | undefined, object?: PermitObject): boolean {
    this.checkDeclared(action);
    return isAllowed(s3Principal(this.request), action, this.resourceOf(container, object));
  }

  /** Like `may`, where a refusal only omits something, and is not the reason for an error. */
  maySee(action: Action, container: Container | undefined, object?: PermitObject): boolean {
    this.checkDeclared(action);
    const resource = this.resourceOf(container, object);
    return decide(s3Principal(this.request), action, resource).effect === 'allow';
  }

  /** Whether a request with this action may be told that its key is missing. */
  mayLearnMissing(container: Container, key: string, action: Action | undefined): boolean {
    this.checkDeclared('s3:ListBucket');
    // A policy may allow only some prefixes.
    const listing = { ...this.request, key: '', query: new Map([['prefix', key]]) };
    const resource = {
      ...this.resourceOf(container, undefined),
      reveals: action && { action, key },
    };
    return isAllowed(s3Principal(listing), 's3:ListBucket', resource);
  }

  /** Whether a policy has an explicit Deny. */
  isDenied(action: Action, container: Container | undefined, object?: AddressedObject): boolean {
    this.checkDeclared(action);
    return isDenied(s3Principal(this.request), action, this.resourceOf(container, object));
  }

  /** For a bucket of a foreign store, which only the caller's own policies can name. */
  mayElsewhere(action: Action, bucketArn: string, { key, isPrefix }: AddressedObject): boolean {
    this.checkDeclared(action);
    const account = this.request.caller?.account ?? '';
    const resource = { account, arn: `${bucketArn}/${key}`, isPrefix: isPrefix === true };
    return isAllowed(s3Principal(this.request), action, resource);
  }

  /** Throws unless the caller may have background work use this right. */
  delegate(right: UsedRight): void {
    this.checkDeclared(right.action);
    checkMayDelegate(this.request, right);
  }

  private resourceOf(bucket: Container | undefined, object: PermitObject | undefined): Resource {
    if (bucket !== undefined)
      return { account: bucket.account, bucket, object, isNew: object?.isNew === true };
    const { caller, bucket: name } = this.request;
    return { account: caller?.account ?? '', arn: `arn:aws:s3:::${name || '*'}` };
  }

  private checkDeclared(action: Action): void {
    if (this.declared?.has(action) === false)
      assert(false, `${this.request.trace.operation} declares the action ${action}`);
  }
}
