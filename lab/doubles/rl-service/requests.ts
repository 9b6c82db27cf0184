/** Schemas of the RL service's request bodies, matching the app's backend/rl-service/src/schemas.py. */
import { allPairs, DEFAULT_CATALOG } from "../../../contracts/markets";
import {
  objectWith,
  booleanField,
  listOf,
  numberField,
  oneOf,
  optional,
  dictionaryField,
  stringField,
  datetimeField,
  integerField,
  type RequestFieldValidator,
} from "./validators";

// The app hard-codes the pairs of its default catalog here, regardless of the pairs that the environment trades.
const pairField = oneOf(allPairs(DEFAULT_CATALOG));

const candleSchema = objectWith({
  timestamp: datetimeField,
  open: numberField,
  high: numberField,
  low: numberField,
  close: numberField,
  volume: numberField,
});
const auxiliarySignalSchema = objectWith({
  source: stringField,
  timestamp: datetimeField,
  score: numberField,
  confidence: optional(numberField),
});

/** Makes a validator accept a missing value but not null, for a field that has a default in the app. */
function omittable(check: RequestFieldValidator): RequestFieldValidator {
  return (value, loc) => (value === undefined ? [] : check(value, loc));
}

const windowFields = { window_size: omittable(integerField), stride: omittable(integerField) };
const artifactFields = {
  artifact_uri: optional(stringField),
  artifact_checksum: optional(stringField),
  artifact_download_url: optional(stringField),
  artifact_base64: optional(stringField),
};
const featureRowsField = optional(listOf(dictionaryField));

export const REQUEST_VALIDATORS = {
  "/inference": objectWith({
    pair: pairField,
    market: objectWith({
      pair: pairField,
      candles: listOf(candleSchema),
      last_price: optional(numberField),
      spread: optional(numberField),
    }),
    ideas: omittable(listOf(auxiliarySignalSchema)),
    signals: omittable(listOf(auxiliarySignalSchema)),
    news: omittable(listOf(auxiliarySignalSchema)),
    ocr: omittable(listOf(auxiliarySignalSchema)),
    recent_trades: omittable(
      listOf(
        objectWith({
          executed_at: datetimeField,
          side: oneOf(["long", "short", "close"]),
          quantity: numberField,
          price: numberField,
        }),
      ),
    ),
    risk_limits: optional(
      objectWith({
        max_position_size: numberField,
        leverage_cap: numberField,
        max_daily_loss: numberField,
        max_drawdown: numberField,
        max_open_positions: integerField,
      }),
    ),
    learning_enabled: omittable(booleanField),
    policy_version: optional(stringField),
    ...artifactFields,
  }),
  "/evaluations": objectWith({
    pair: pairField,
    period_start: datetimeField,
    period_end: datetimeField,
    interval: omittable(stringField),
    dataset_hash: optional(stringField),
    dataset_features: featureRowsField,
    decision_threshold: optional(numberField),
    backtest_mode: omittable(oneOf(["l1", "l2", "l3"])),
    ...windowFields,
    ...artifactFields,
  }),
  "/datasets/preview": objectWith({
    pair: pairField,
    interval: omittable(stringField),
    start_at: datetimeField,
    end_at: datetimeField,
    feature_set_version_id: optional(stringField),
    feature_schema_fingerprint: optional(stringField),
    features: featureRowsField,
    ...windowFields,
  }),
  "/training/run": objectWith({
    pair: pairField,
    period_start: datetimeField,
    period_end: datetimeField,
    interval: omittable(stringField),
    dataset_features: featureRowsField,
    timesteps: omittable(integerField),
    seed: optional(integerField),
    ...windowFields,
  }),
  "/monitoring/drift": objectWith({
    agent_id: stringField,
    metric: stringField,
    baseline_value: numberField,
    current_value: numberField,
    threshold: numberField,
  }),
} satisfies Readonly<Record<string, RequestFieldValidator>>;

export type RlEndpointPath = keyof typeof REQUEST_VALIDATORS;
export const RL_ENDPOINT_PATHS = Object.keys(REQUEST_VALIDATORS) as RlEndpointPath[];

interface WindowOptions {
  readonly window_size?: number;
  readonly stride?: number;
}
interface Artifact {
  readonly artifact_uri?: string | null;
  readonly artifact_checksum?: string | null;
  readonly artifact_download_url?: string | null;
  readonly artifact_base64?: string | null;
}
type Features = readonly Record<string, unknown>[];
interface ScoredSignal {
  readonly score: number;
  readonly confidence?: number | null;
}

/** Types of the validated request bodies, by path. */
export interface RlRequestBodyByPath {
  readonly "/inference": Artifact & {
    readonly pair: string;
    readonly market: { readonly candles: readonly { readonly close: number }[] };
    readonly ideas?: readonly ScoredSignal[];
    readonly signals?: readonly ScoredSignal[];
    readonly news?: readonly ScoredSignal[];
    readonly ocr?: readonly ScoredSignal[];
    readonly risk_limits?: { readonly max_position_size: number; readonly max_open_positions: number } | null;
    readonly learning_enabled?: boolean;
    readonly policy_version?: string | null;
  };
  readonly "/evaluations": WindowOptions &
    Artifact & {
      readonly pair: string;
      readonly period_start: string;
      readonly period_end: string;
      readonly interval?: string;
      readonly dataset_hash?: string | null;
      readonly dataset_features?: Features | null;
      readonly decision_threshold?: number | null;
    };
  readonly "/datasets/preview": WindowOptions & {
    readonly pair: string;
    readonly interval?: string;
    readonly start_at: string;
    readonly end_at: string;
    readonly feature_set_version_id?: string | null;
    readonly feature_schema_fingerprint?: string | null;
    readonly features?: Features | null;
  };
  readonly "/training/run": WindowOptions & {
    readonly pair: string;
    readonly dataset_features?: Features | null;
    readonly timesteps?: number;
    readonly seed?: number | null;
  };
  readonly "/monitoring/drift": {
    readonly metric: string;
    readonly baseline_value: number;
    readonly current_value: number;
    readonly threshold: number;
  };
}
