<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
    <modelVersion>4.0.0</modelVersion>
    <parent>
        <groupId>coop.sahkar</groupId>
        <artifactId>sahkar-parent</artifactId>
        <version>0.5.0</version>
        <relativePath>../../pom.xml</relativePath>
    </parent>
    <artifactId>sahkar-cli</artifactId>
    <name>Sahkar cli</name>
    <description>The sahkar command, for members and donors. Its tests are in the deploy module, which has the distribution.</description>

    <dependencyManagement>
        <dependencies>
            <!-- Donors would download 2.6 MB of messages that only gRPC's rich errors use. -->
            <dependency>
                <groupId>io.grpc</groupId>
                <artifactId>grpc-protobuf</artifactId>
                <version>${grpc.version}</version>
                <exclusions>
                    <exclusion>
                        <groupId>com.google.api.grpc</groupId>
                        <artifactId>proto-google-common-protos</artifactId>
                    </exclusion>
                </exclusions>
            </dependency>
        </dependencies>
    </dependencyManagement>

    <dependencies>
        <dependency>
            <groupId>coop.sahkar</groupId>
            <artifactId>sahkar-verifier</artifactId>
        </dependency>
        <dependency>
            <groupId>coop.sahkar</groupId>
            <artifactId>sahkar-donor</artifactId>
        </dependency>
        <dependency>
            <groupId>coop.sahkar</groupId>
            <artifactId>sahkar-client</artifactId>
            <classifier>unshaded</classifier>
        </dependency>
        <!-- The client excludes its dependencies. -->
        <dependency>
            <groupId>coop.sahkar</groupId>
            <artifactId>sahkar-proto</artifactId>
        </dependency>
        <dependency>
            <groupId>commons-io</groupId>
            <artifactId>commons-io</artifactId>
        </dependency>
        <dependency>
            <groupId>info.picocli</groupId>
            <artifactId>picocli</artifactId>
        </dependency>
        <dependency>
            <groupId>org.jline</groupId>
            <artifactId>jline</artifactId>
        </dependency>
        <dependency>
            <groupId>me.tongfei</groupId>
            <artifactId>progressbar</artifactId>
            <exclusions>
                <!-- An older JLine in other jars; ours is newer and whole. -->
                <exclusion>
                    <groupId>org.jline</groupId>
                    <artifactId>*</artifactId>
                </exclusion>
            </exclusions>
        </dependency>
        <dependency>
            <groupId>ch.qos.logback</groupId>
            <artifactId>logback-classic</artifactId>
        </dependency>
        <dependency>
            <groupId>io.grpc</groupId>
            <artifactId>grpc-netty-shaded</artifactId>
        </dependency>
        <dependency>
            <groupId>tools.jackson.core</groupId>
            <artifactId>jackson-databind</artifactId>
        </dependency>
    </dependencies>

    <build>
        <plugins>
            <plugin>
                <groupId>org.apache.maven.plugins</groupId>
                <artifactId>maven-antrun-plugin</artifactId>
                <version>3.2.0</version>
                <executions>
                    <!-- A pool's installer installs this module and its dependencies. The distribution decides their versions. -->
                    <execution>
                        <id>donor-jars</id>
                        <phase>package</phase>
                        <goals>
                            <goal>run</goal>
                        </goals>
                        <configuration>
                            <target>
                                <pathconvert property="jars" refid="maven.runtime.classpath" pathsep="${line.separator}">
                                    <chainedmapper>
                                        <flattenmapper/>
                                        <!-- Metrics are served as text; Prometheus's protobuf format would add 2 MB. -->
                                        <regexpmapper from="^(?!prometheus-metrics-exposition-formats-)(.+?)-[0-9].*[.]jar$" to="\1"/>
                                    </chainedmapper>
                                </pathconvert>
                                <echo file="${project.basedir}/target/donor-jars.txt"
                                      message="${project.artifactId}${line.separator}${jars}${line.separator}"/>
                            </target>
                        </configuration>
                    </execution>
                </executions>
            </plugin>
        </plugins>
    </build>
</project>
