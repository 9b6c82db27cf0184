import {
  actionGeneric,
  mutationGeneric,
  queryGeneric,
  type GenericActionCtx,
  type GenericDataModel,
} from "convex/server";
import { v } from "convex/values";

const fileArguments = { contentType: v.string(), filename: v.optional(v.string()) };
const idArguments = { storageId: v.id("_storage") };

async function store({ storage }: GenericActionCtx<GenericDataModel>, content: string | ArrayBuffer, type: string) {
  return { storageId: await storage.store(new Blob([content], { type })) };
}

export const storeTextFile = actionGeneric({
  args: { ...fileArguments, content: v.string() },
  handler: (context, { content, contentType }) => store(context, content, contentType),
});

export const storeBinaryFile = actionGeneric({
  args: { ...fileArguments, data: v.bytes() },
  handler: (context, { data, contentType }) => store(context, data, contentType),
});

export const getFileUrl = queryGeneric({
  args: idArguments,
  handler: ({ storage }, { storageId }) => storage.getUrl(storageId),
});

export const deleteFile = mutationGeneric({
  args: idArguments,
  handler: ({ storage }, { storageId }) => storage.delete(storageId).then(() => ({ deleted: true })),
});

/** Returns a URL for uploading files. The real app has no such function. */
export const generateUploadUrl = mutationGeneric({ args: {}, handler: ({ storage }) => storage.generateUploadUrl() });
