# tv-goldviewfx-rl-service: Python 3.12 with the packages of the app's uv.lock, built from a checkout of the app.
#   node images/build.mjs --source <checkout> --only rl-service --tag <tag>
ARG PYTHON_IMAGE=python:3.12-slim-bookworm
# Base image of the download stages. `build.mjs --ca-file` substitutes one that trusts a proxy's CA.
ARG PYTHON_BUILD_IMAGE=python:3.12-slim-bookworm

FROM ${PYTHON_BUILD_IMAGE} AS packages
ARG UV_VERSION=0.13.9
RUN pip install --no-cache-dir --root-user-action ignore "uv==${UV_VERSION}"
# Build a virtual environment on the image's Python, to be copied unchanged.
# Compile bytecode now, because the runtime user cannot write there.
# Use hash-based .pyc files, because resetting the timestamps below would invalidate timestamp-based ones.
ENV UV_PYTHON_DOWNLOADS=never UV_PYTHON_PREFERENCE=only-system UV_PROJECT_ENVIRONMENT=/opt/venv UV_LINK_MODE=copy UV_COMPILE_BYTECODE=1 UV_NO_CACHE=1 PYC_INVALIDATION_MODE=UNCHECKED_HASH
WORKDIR /workspace
COPY backend/rl-service/pyproject.toml backend/rl-service/uv.lock ./
# "locked": PyTorch as in uv.lock, with CUDA on x86-64. "cpu": the same version without CUDA, from conda-forge.
ARG TORCH=locked
ARG RATTLER_VERSION=0.28.0
# For "cpu", /opt/venv starts as a conda environment with Python and PyTorch. Everything else still comes from uv.lock.
RUN case "$TORCH" in locked) exit 0 ;; cpu) ;; *) echo "TORCH is $TORCH. Fix: use locked or cpu" >&2; exit 1 ;; esac \
    && pip install --no-cache-dir --root-user-action ignore "py-rattler==${RATTLER_VERSION}" \
    && printf '%s\n' \
      'import asyncio, sys, tomllib, rattler' \
      'locked = {p["name"]: p["version"] for p in tomllib.load(open("uv.lock", "rb"))["package"]}' \
      'specs = ["python %d.%d.*" % sys.version_info[:2], "pytorch ==%s cpu_generic*" % locked["torch"]]' \
      'records = asyncio.run(rattler.solve(["conda-forge"], specs, virtual_packages=rattler.VirtualPackage.detect()))' \
      'asyncio.run(rattler.install(records, "/opt/venv", show_progress=False))' | XDG_CACHE_HOME=/tmp/cache python - \
    && rm -rf /tmp/cache /opt/venv/include
# The "ml" extra contains PyTorch and the backtester. Without them, the service does not start, or its /health is 503.
ARG UV_SYNC_ARGS="--extra ml"
RUN if [ "$TORCH" = cpu ]; then \
      uv export --quiet --frozen --no-dev --no-emit-project --prune torch $UV_SYNC_ARGS --output-file requirements.txt \
      && uv pip install --python /opt/venv/bin/python --no-deps --require-hashes --requirements requirements.txt; \
    else uv sync --frozen --no-dev --no-install-project $UV_SYNC_ARGS; fi \
    # Use fixed timestamps, so that identical packages always produce an identical layer.
    && find /opt/venv -exec touch --no-dereference --date=2020-01-01T00:00:00Z {} +

FROM ${PYTHON_BUILD_IMAGE} AS source
COPY backend/rl-service/src /source/app/src
# Normalize timestamps and permissions, which differ between checkouts (clone time, umask).
RUN chmod -R u=rwX,go=rX /source && find /source -exec touch --no-dereference --date=2020-01-01T00:00:00Z {} +

FROM ${PYTHON_IMAGE}
# The libraries write caches to HOME, and /tmp is the user's only writable directory.
ENV PATH=/opt/venv/bin:$PATH PYTHONUNBUFFERED=1 PYTHONDONTWRITEBYTECODE=1 HOME=/tmp
COPY --from=packages /opt/venv /opt/venv
COPY --from=source /source/ /
WORKDIR /app/src
USER 1000:1000
EXPOSE 9101
CMD ["uvicorn", "server:app", "--host", "0.0.0.0", "--port", "9101"]
# The labels come last because they change with every commit, which would invalidate any later layer.
ARG REVISION=unknown
ARG SOURCE=https://github.com/nkgotcode/tv-goldviewfx
LABEL org.opencontainers.image.title=tv-goldviewfx-rl-service \
      org.opencontainers.image.revision=${REVISION} \
      org.opencontainers.image.source=${SOURCE}
