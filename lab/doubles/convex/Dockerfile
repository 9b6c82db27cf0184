FROM oven/bun:1-debian
LABEL gvfx.double=true
# Like the real image, run as root with the scripts in /convex.
USER root
WORKDIR /convex
COPY app/ ./
EXPOSE 3210 3211
ENTRYPOINT ["./run_backend.sh"]
