package coop.sahkar.deploy.packaging;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassFile.ClassHierarchyResolverOption;
import java.lang.classfile.ClassFile.StackMapsOption;
import java.lang.classfile.ClassFileVersion;
import java.lang.classfile.ClassHierarchyResolver;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.CodeTransform;
import java.lang.constant.ClassDesc;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import org.jspecify.annotations.Nullable;

/**
 * Writes a jar anew whose classes are of Java 5, as ones of Java 8 that do the same. The JVM's AOT
 * cache leaves out classes older than Java 6, and they are checked in a slow way each time they are
 * loaded.
 */
public final class ClassVersionUpgrader {
    private static final int OLDEST = ClassFile.JAVA_6_VERSION;
    private static final ClassTransform OF_JAVA_8 =
            (builder, element) -> {
                if (element instanceof ClassFileVersion) {
                    builder.withVersion(ClassFile.JAVA_8_VERSION, 0);
                } else {
                    builder.with(element);
                }
            };

    /** Code that is written anew says where its branches meet, as younger classes must. */
    private static final ClassTransform YOUNGER =
            OF_JAVA_8.andThen(ClassTransform.transformingMethodBodies(CodeTransform.ACCEPT_ALL));

    private final JarFile jar;
    private final ClassFile format;

    private ClassVersionUpgrader(JarFile jar) {
        this.jar = jar;
        this.format =
                ClassFile.of(
                        StackMapsOption.GENERATE_STACK_MAPS,
                        ClassHierarchyResolverOption.of(
                                ClassHierarchyResolver.ofResourceParsing(this::bytes)));
    }

    /**
     * The build runs this.
     *
     * @param arguments a jar, and the folder for the new one, which is called the same
     */
    public static void main(String[] arguments) throws IOException {
        Path old = Path.of(arguments[0]);
        Path folder = Files.createDirectories(Path.of(arguments[1]));
        try (JarFile jar = new JarFile(old.toFile());
                ZipOutputStream out =
                        new ZipOutputStream(
                                Files.newOutputStream(folder.resolve(old.getFileName())))) {
            new ClassVersionUpgrader(jar).write(out);
        }
    }

    private void write(ZipOutputStream out) throws IOException {
        for (JarEntry entry : Collections.list(jar.entries())) {
            byte[] bytes = read(entry);
            ZipEntry copy = new ZipEntry(entry.getName());
            copy.setTime(entry.getTime());
            out.putNextEntry(copy);
            out.write(entry.getName().endsWith(".class") ? younger(bytes) : bytes);
            out.closeEntry();
        }
    }

    private byte[] younger(byte[] bytes) {
        var type = format.parse(bytes);
        return type.majorVersion() < OLDEST ? format.transformClass(type, YOUNGER) : bytes;
    }

    private byte[] read(JarEntry entry) throws IOException {
        try (InputStream in = jar.getInputStream(entry)) {
            return in.readAllBytes();
        }
    }

    /** Which class stands above which decides how a method's branches meet. */
    private @Nullable InputStream bytes(ClassDesc type) {
        String descriptor = type.descriptorString();
        String name = descriptor.substring(1, descriptor.length() - 1) + ".class";
        JarEntry entry = jar.getJarEntry(name);
        try {
            return entry == null
                    ? ClassLoader.getSystemResourceAsStream(name)
                    : jar.getInputStream(entry);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
