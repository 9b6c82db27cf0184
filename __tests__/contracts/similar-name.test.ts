import { findSimilarName } from "../../contracts/similar-name";

test.each([
  ["replica", "replicas"],
  ["data_plane", "dataPlane"],
  ["resoruces", "resources"],
  ["NOMAD", "nomad"],
  ["kubernetes", undefined],
  ["x", undefined],
])("the suggestion for %s is %s", (name, suggestion) => {
  expect(findSimilarName(name, ["app", "dataPlane", "nodes", "nomad", "replicas", "resources"])).toBe(suggestion);
});
